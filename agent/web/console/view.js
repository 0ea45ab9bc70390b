// State that the frame and the screens share. An address has the form `#SCREEN?NAME=VALUE`.

import { find, list, may, path, query, read, session } from './api.js';

/** Number of tenants that a screen lists. */
export const LISTED_MAX = 500;
/** Number of further tenants above which the whole list is faster than single requests. */
const NAMED_MAX = 20;

/**
 * `local` holds the choices on the current screen, and is dropped when the reader leaves the screen.
 * @type {{screen: string, parameters: Record<string, string>, tenants: any[], hasMoreTenants: boolean, local: Record<string, any>}}
 */
export const view = { screen: '', parameters: {}, tenants: [], hasMoreTenants: false, local: {} };

export const redraw = () => dispatchEvent(new Event('redraw'));
export const refresh = () => dispatchEvent(new Event('refresh'));

/** Returns the name of the tenant to which the screens are limited, if any. */
export const chosenTenant = () => session.token.tenant ?? (session.hosted ? view.parameters.tenant : 'default');
export const shownTenants = () => view.tenants.filter(({ name }) => name === (chosenTenant() ?? name));
/** Returns true if `shownTenants` lacks some. */
export const omitsTenants = () => view.hasMoreTenants && !chosenTenant();
export const address = (screen, parameters) => `#${screen}${query({ tenant: view.parameters.tenant, ...parameters })}`;

/** Reads the first tenants, the chosen one, and the `owners` of what a screen loads. @param {Promise<{owners?: string[]}>} loading */
export async function readTenants(loading) {
  if (!may('read')) return { tenants: [], hasMoreTenants: false };
  const [{ items, next }, loaded] = await Promise.all([read('/tenants', { limit: LISTED_MAX }), loading]);
  if (!next) return { tenants: items, hasMoreTenants: false };
  const names = new Set([chosenTenant(), ...(loaded?.owners ?? [])].filter(Boolean));
  for (const { name } of items) names.delete(name);
  if (names.size > NAMED_MAX) return { tenants: await list('/tenants'), hasMoreTenants: false };
  const named = await Promise.all([...names].map((name) => find(path`/tenants/${name}`)));
  return { tenants: [...items, ...named.filter(Boolean)], hasMoreTenants: true };
}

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
