// Shows the deliveries of all tenants, or those of the chosen one.

import * as table from '../deliveries/table.js';
import * as tenant from '../deliveries/tenant.js';
import { t } from '../text.js';
import { chosenTenant } from '../view.js';

export const scope = 'read';
export const needsTenants = true;
export const pagesTenants = true;
export const title = () => t('Deliveries');

export async function load() {
  const name = chosenTenant();
  // The home of the server has the plans, and gets no deliveries itself.
  return (name && name !== 'default' && await tenant.load(name)) || table.load();
}

/** @param {tenant.Loaded | table.Loaded} loaded */
export const draw = (loaded) => ('entries' in loaded ? table.draw(loaded) : tenant.draw(loaded));
