// Lists all options of a plan, in the groups of its form.

import { isOperator, may, session } from '../api.js';
import { choice, count, flag, list, text } from '../forms.js';
import { t } from '../text.js';

/** @typedef {import('../forms.js').Option} Option */

/** Options that tokens other than the operator's may set, each with the scope that it needs. @type {Record<string, string>} */
const TENANT_OPTIONS = Object.fromEntries(Object.entries({
  plans: `sources max_age accept_warnings time_zone verify.sample copy.to export.exclude export.table export.exclude_table export.tenant
    export.tenant_schema export.shared export.skip_unreadable export.reread_every`,
  run: 'schedule',
  share: 'agent',
  pin: 'pin.backend pin.pin_service',
  forget: 'export.tag forget.keep_last forget.keep_hourly forget.keep_daily forget.keep_weekly forget.keep_monthly forget.keep_yearly forget.keep_within',
}).flatMap(([scope, keys]) => keys.split(/\s+/).map((key) => [key, scope])));

/** @param {Option} option */
function isOffered({ key }) {
  if (key === 'whole_database' && !session.hosted) return false;
  return isOperator() || (key in TENANT_OPTIONS && may(TENANT_OPTIONS[key]));
}

/** @param {string} example */
const suchAs = (example) => ({ note: t('Such as `{example}`', { example }) });
/** @param {string} example */
const linesSuchAs = (example) => ({ note: t('One on each line, such as `{example}`', { example }) });
const onServer = () => ({ note: t('Path on the server') });

/** Returns the options that the token may set: the common ones by their place in the form, and then the folded groups. */
export function planOptions() {
  const common = Object.fromEntries(Object.entries(commonOptions()).map(([place, options]) => [place, options.filter(isOffered)]));
  /** @type {[string, Option[]][]} */
  const titled = [
    [t('Tables and rows'), tables()], [t('Files'), files()], [t('CSV files and workbooks'), sheets()],
    [t('Encryption and compression'), encryption()], [t('Checks and retention'), checks()], [t('Restore drills'), drills()],
    [t('IPFS'), ipfs()], [t('Other options'), others()],
  ];
  const groups = titled.map(([title, options]) => ({ title, options: options.filter(isOffered) }));
  return { common, groups, all: [...Object.values(common).flat(), ...groups.flatMap(({ options }) => options)] };
}

/** Returns the options of a plan that delivers to each tenant. */
export function deliveryOptions() {
  const options = planOptions();
  options.common.rows = options.common.rows.filter(({ key }) => !['export.tenant', 'whole_database'].includes(key))
    .map((option) => (option.key === 'export.each_tenant' ? { ...option, attributes: { required: true } } : option));
  return options;
}

const commonOptions = () => ({
  sources: [
    list('sources', t('Sources'), {
      note: t('One on each line: `/srv/files`, `sqlite:/srv/shop.db`, `postgres://…` or `mysql://…`'), attributes: { rows: 3, required: true },
    }),
  ],
  rows: [
    text('export.tenant', t('Row filter'), { note: t('Such as `tenant_id=42`. Without it, the tenant gets all rows.'), attributes: { class: 'mono' } }),
    list('export.shared', t('Shared tables'), { note: t('One on each line. The row filter leaves them whole.') }),
    text('export.each_tenant', t('Deliver to each tenant by'), { note: t('A column such as `tenants.id`, or `schema`') }),
    list('copy.to', t('Copy to holders'), { note: t('One name on each line') }),
    flag('whole_database', t('Export the whole database, even if other tenants use it')),
  ],
  times: [
    text('schedule', t('Schedule'), { note: t('Cron expression') }),
    text('time_zone', t('Time zone'), { attributes: { placeholder: 'UTC' } }),
    text('max_age', t('Age limit'), suchAs('26h')),
  ],
  keep: [
    count('forget.keep_last', t('Latest')), count('forget.keep_daily', t('Daily')), count('forget.keep_weekly', t('Weekly')),
    count('forget.keep_monthly', t('Monthly')), count('forget.keep_yearly', t('Yearly')),
  ],
});

const tables = () => [
  list('export.table', t('Only these tables'), linesSuchAs('orders')),
  list('export.exclude_table', t('Tables to leave out'), linesSuchAs('log_*')),
  text('export.tenant_schema', t('Schema of the tenant'), { note: t('If each tenant has a schema of PostgreSQL, or a database of MySQL') }),
  choice('export.foreign_rows', t('References to rows of others'), {
    choices: [['', t('Default')], ['refuse', t('Name the rows, and fail')], ['unlink', t('Set them to NULL')], ['include', t('Include the rows')]],
  }),
  text('export.map', t('Map of the database'), onServer()),
  list('export.files', t('Files of the tenant'), linesSuchAs('uploads/{tenant_id}/**')),
  list('export.shared_files', t('Files that several tenants may get'), linesSuchAs('templates/**')),
];

const files = () => [
  list('export.exclude', t('Files to leave out'), linesSuchAs('*.tmp')),
  list('export.exclude_from', t('Files with patterns to leave out'), onServer()),
  text('export.exclude_larger_than', t('Leave out files above'), suchAs('100M')),
  text('export.files_from', t('File that lists the paths to export'), onServer()),
  text('export.reread_every', t('Read all files again after'), suchAs('30d')),
  text('export.credentials', t('File with the credentials for a source in a bucket'), onServer()),
  text('export.endpoint', t('Server of that bucket'), suchAs('https://s3.example.org')),
  text('export.region', t('Region of that bucket'), suchAs('eu-west-3')),
  flag('export.exclude_caches', t('Leave out directories that are marked as caches')),
  flag('export.one_file_system', t('Leave out other file systems')),
  flag('export.skip_unreadable', t('Leave out files that cannot be read, with a warning')),
  flag('export.reread', t('Read all files in each run')),
  flag('export.trust_times', t('Trust the times of files on FAT, FUSE, SMB and tmpfs, which can miss changes')),
];

const sheets = () => [
  text('export.encoding', t('Encoding'), suchAs('windows-1252')),
  text('export.separator', t('Separator'), suchAs('tab')),
  count('export.skip_lines', t('Lines above the table')),
  flag('export.header', t('The first line has the names of the columns')),
  flag('export.no_header', t('The first line is a row')),
  flag('export.fill_short_rows', t('Fill short rows with NULL')),
  flag('export.skip_empty_rows', t('Leave out empty rows')),
  flag('export.trim', t('Remove the spaces around values')),
];

const encryption = () => [
  list('export.to', t('Further recipients'), linesSuchAs('age1…')),
  choice('export.mode', t('Place of the keys'), {
    choices: [['', t('Default')], ['portable', t('In the snapshot (portable)')], ['erasable', t('In the home (erasable)')]],
  }),
  text('export.purge_deleted', t('Purge deleted data after'), suchAs('30d')),
  count('export.level', t('Compression level'), { note: t('From 1 (fast) to 19 (small)'), attributes: { min: 1, max: 19 } }),
  flag('export.post_quantum', t('Encrypt with post-quantum keys')),
  flag('export.pad', t('Pad blocks to hide their sizes')),
  flag('export.new_keys', t('Encrypt all data with new keys in each run')),
];

const checks = () => [
  text('verify.sample', t('Share to verify'), suchAs('5%')),
  list('accept_warnings', t('Accepted warnings'), { note: t('One part of a warning on each line. Other warnings make a run fail.') }),
  count('forget.keep_hourly', t('Hourly snapshots to keep')),
  text('forget.keep_within', t('Keep all snapshots of the last'), suchAs('30d')),
  list('export.tag', t('Tags of new snapshots'), linesSuchAs('shop')),
  list('forget.keep_tag', t('Keep snapshots with these tags'), linesSuchAs('year-end')),
  flag('verify.repair', t('Repair damage from holders')),
  flag('export.accept_smaller', t('Always accept empty or much smaller data')),
  flag('export.accept_gap', t('Always forget old snapshots, even after a gap between exports')),
];

const drills = () => [
  text('drill.every', t('Restore as a test every'), suchAs('30d')),
  list('drill.from', t('Fetch from these holders'), linesSuchAs('home')),
  list('drill.block', t('Do without these providers'), { note: t('One name on each line') }),
  list('drill.against', t('Compare with'), linesSuchAs('none')),
  list('drill.check_sql', t('Queries that must return true')),
  list('drill.check', t('Commands that must succeed'), { note: t('Runs in a shell on the server') }),
  text('drill.check_timeout', t('Time limit of each check'), suchAs('1h')),
  text('drill.capsule', t('Capsule of an erasable snapshot'), onServer()),
  list('drill.erasures', t('Further lists of erasures'), onServer()),
  text('drill.swarm_key', t('Key of a private network'), onServer()),
  text('drill.scratch', t('Directory for the restored data'), onServer()),
  flag('drill.ignore_erasures', t('Also restore persons who were erased later')),
  flag('drill.as_node', t('Ask peers under the peer id of this home')),
  flag('drill.trust_snapshot', t('Trust the snapshot: restore a database as a superuser, and run its recover.sh')),
];

const ipfs = () => [
  text('pin.pin_service', t('Pinning service')),
  text('pin.wait', t('Time to wait for the service'), suchAs('10m')),
  text('pin.backend', t('Kubo node'), suchAs('kubo=http://127.0.0.1:5001')),
  text('pin.kubo_auth', t('File with the credentials for Kubo'), onServer()),
  flag('agent', t('Keep the peer-to-peer node of the tenant running')),
];

const others = () => [
  text('every', t('Deliver changes every'), { note: t('Such as `1min`, instead of a schedule') }),
  text('changes', t('Find changes by'), { note: t('`auto`, `sums` or `slot`') }),
  text('before', t('Command before the export'), { note: t('Runs in a shell on the server'), attributes: { class: 'mono' } }),
  text('after', t('Command at the end'), { note: t('Runs in a shell on the server'), attributes: { class: 'mono' } }),
  text('hook_timeout', t('Time limit of these commands'), suchAs('10m')),
  text('car', t('CAR file to write in each run'), onServer()),
  text('export.from', t('Snapshot or CAR file to read from')),
  list('export.source', t('Parts of that snapshot'), { note: t('One name on each line') }),
  text('export.tenants', t('Directory of the tenants'), onServer()),
];
