// State that the frame and the screens share. An address has the form `#SCREEN?NAME=VALUE`.

import { query, session } from './api.js';

/**
 * `local` holds the choices on the current screen, and is dropped when the reader leaves the screen.
 * @type {{screen: string, parameters: Record<string, string>, tenants: any[], local: Record<string, any>}}
 */
export const view = { screen: '', parameters: {}, tenants: [], local: {} };

export const redraw = () => dispatchEvent(new Event('redraw'));
export const refresh = () => dispatchEvent(new Event('refresh'));

/** Returns the name of the tenant to which the screens are limited, if any. */
export const chosenTenant = () => session.token.tenant ?? (session.hosted ? view.parameters.tenant : 'default');
export const shownTenants = () => view.tenants.filter(({ name }) => name === (chosenTenant() ?? name));
export const address = (screen, parameters) => `#${screen}${query({ tenant: view.parameters.tenant, ...parameters })}`;

/** Changes parameters of the current screen. */
export function navigate(parameters) {
  location.hash = address(view.screen, { ...view.parameters, ...parameters });
}

export function choose(choices) {
  Object.assign(view.local, choices);
  redraw();
}

/** Makes screen readers say a text. */
export function announce(text) {
  document.getElementById('announcement').textContent = text;
}
