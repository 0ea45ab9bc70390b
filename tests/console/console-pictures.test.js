// Compares the screens for tenants, plans and requests with their pictures. `BLESS=1` updates docs/screens.

import { DESKTOP, story } from './console-user.js';
import { normalise } from './screenshots.js';
import { Server } from './server.js';

story('the screens for tenants, plans and requests match their pictures', async (user, context) => {
  const server = await Server.hosted(context);
  const name = 'lumen-dental';
  await server.addShop({ 'alice@example.org': 1, 'bob@example.org': 1, 'carol@example.org': 2 });
  await server.call('POST', '/tenants', { name, recipients: [await server.newKey()], tenant_id: '1', settings: { quota: { bytes: 2 ** 40 } } });
  await server.call('PUT', `/tenants/${name}/holders/second-disk`, { address: await server.shell('mkdir disk; echo $PWD/disk') });
  await server.runPlan(name, 'shop', {
    sources: [`sqlite:${server.folder}/shop.db`], max_age: '26h', export: { tenant: 'tenants.id=1' }, verify: { sample: '5%' },
    copy: { to: ['second-disk'] }, forget: { keep_daily: 7, keep_monthly: 12 },
  });
  for (const [kind, who] of [['access', 'alice'], ['erasure', 'bob'], ['portability', 'alice'], ['access', 'bob']]) {
    await server.call('POST', '/requests', { kind, who: { identifier: `${who}@example.org` }, tenant: name });
  }
  await server.call('POST', '/requests/1/close', {});
  await normalise(user.page, server);
  await user.page.setViewportSize({ width: 1440, height: 680 });

  await user.logIn(server, `tenants?tenant=${name}`);
  await user.matchPicture('tenants.png');
  await user.show('requests');
  await user.matchPicture('requests.png');
  // The dialog must not scroll, because its position would depend on the fonts of the machine.
  await user.page.setViewportSize({ width: 1440, height: 1320 });
  await user.show('overview');
  await user.press('Edit {name} of {tenant}', { name: 'shop', tenant: name });
  await user.choose('Preview');
  await user.dialog.getByRole('table').waitFor();
  await user.matchPicture('plan.png');
}, [DESKTOP]);
