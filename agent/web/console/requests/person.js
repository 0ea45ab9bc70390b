// Asks for the person and the tenant of a request. The name stays in the form and in the body of a request to the API.

import { may, session } from '../api.js';
import { choice, control, flag, text } from '../forms.js';
import { t } from '../text.js';
import { chosenTenant, view } from '../view.js';

/**
 * A request of the API. It never names the person.
 * @typedef {{id: string, kind: 'access' | 'portability' | 'erasure', received: string, due: string, closed: string?, overdue: boolean,
 *   tenant: string?, tenant_id: string?}} Request
 * @typedef {{who: string | {identifier: string}, tenant?: string, tenant_id?: string, all_tenants?: boolean}} Person
 */

/** Choice of all tenants. No name has this character. */
const ALL = '*';

/** Shows the fields of a new request, or of the answer to `request`. @param {Request} [request] */
export function personFields(request) {
  const note = request ? t('Enter the person again: the server does not show whom a request is about.') : t('Such as an e-mail address.');
  return [
    control(text('who', t('Person'), { note, attributes: { required: true } })),
    control(flag('is_row', t('This names a row, such as users.id=7'))),
    !session.token.tenant && !request?.tenant && !request?.tenant_id && tenantField(request),
  ];
}

/** @param {Request} [request] */
function tenantField(request) {
  if (!may('read')) return session.hosted && control(text('tenant', t('Tenant'), { note: t('Its name, if the request is about one tenant.') }));
  const tenants = view.tenants.filter(({ id }) => id).map(({ name }) => [name]);
  const choices = [['', t('Not specified')], ...(request ? [[ALL, t('All tenants')]] : []), ...tenants];
  const chosen = request ? undefined : tenants.find(([name]) => name === chosenTenant())?.[0];
  return choices.length > 1 && control(choice('tenant', t('Tenant'), { choices }), { tenant: chosen });
}

/** Returns the person as the API names it. @param {FormData} fields @param {Request} [request] @returns {Person} */
export function personOf(fields, request) {
  const typed = String(fields.get('who')).trim();
  const who = fields.getAll('is_row').includes('on') ? typed : { identifier: typed };
  const tenant = request?.tenant ?? String(fields.get('tenant') ?? '').trim();
  if (tenant) return tenant === ALL ? { who, all_tenants: true } : { who, tenant };
  return request?.tenant_id ? { who, tenant_id: request.tenant_id } : { who };
}

/** Returns a sentence if the result of a job does not concern `request`. @param {Request} request @param {{requests: unknown[]}} result */
export const mismatch = ({ id }, { requests }) => !requests.map(String).includes(id)
  && t('Request {id} stays open, because it names another person or tenant. Check what you entered.', { id });
