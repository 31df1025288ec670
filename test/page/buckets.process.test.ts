import { multiMasterKind, strongKind } from '@caskade/server/bucket-kinds'
import { createTestCluster } from '@caskade/server/testing'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { button, card, confirm, hasChromium, showView, startBrowser } from './browser.js'
import { expectAccessible, openPage } from './page-checks.js'
import { start } from './page-node.js'

const found = (page: Page) =>
  expect.poll(async () => (await card(page, 'Find keys').getByRole('link').allTextContents()).sort(), {
    timeout: 20_000,
  })

async function edit(page: Page, value: string): Promise<void> {
  await page.getByRole('textbox', { name: 'Value' }).fill(value)
  await confirm(page, 'Save')
}

describe.skipIf(!hasChromium)('the admin page with buckets', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await startBrowser()
  })
  afterAll(() => browser.close())

  test('it counts both stores, and lists the buckets', async () => {
    const { url, put, putBucket, fill } = await start(multiMasterKind, {
      maxmemory: 100 << 20,
      maxmemoryPolicy: 'allkeys-lru',
    })
    await putBucket('cart:', { kind: 'multi-master', rule: 'siblings' })
    await putBucket('lock:', { kind: 'strong', ttlSeconds: 3600 })
    await fill(['a', 'b', 'cart:1'])
    const { page, problems } = await openPage(browser, url)
    await page.getByText('Healthy').waitFor()
    expect(await page.getByText('no keys yet').count()).toBe(0)
    expect(await card(page, 'Eviction').textContent()).toContain('Multi-master keys are neither counted nor evicted.')
    await put('lock:1', '{"value": 1}')
    await showView(page, 'Storage')
    await card(page, 'Disk').getByText('for about 1 strong and 3 multi-master records').waitFor()
    const rows = card(page, 'Buckets').locator('tbody tr')
    await expect
      .poll(async () => (await rows.allInnerTexts()).map((row) => row.split('\t')))
      .toEqual([
        ['cart:', 'multi-master', '3', '2', '2', 'siblings (up to 16)', '-'],
        ['lock:', 'strong', '-', '-', '-', '-', '3600 s'],
        ['(default)', 'multi-master', '3', '2', '2', 'lww', '-'],
      ])
    await expectAccessible(page)
    expect(problems).toEqual([])
  })

  test('typing lists a multi-master bucket in key order, together with those nested in it', async () => {
    const { url, putBucket, fill } = await start(multiMasterKind)
    await putBucket('user:locks:', { kind: 'strong' })
    const users = Array.from({ length: 70 }, (_, i) => `user:${i}`)
    await fill([...users, 'other'])
    await fill(['user:locks:1'])
    const { page, problems } = await openPage(browser, `${url}/#/keys`)
    await card(page, 'Find keys').getByText('50 keys, and more').waitFor()
    const sorted = [...users, 'user:locks:1'].sort()
    const links = card(page, 'Find keys').getByRole('link')
    const input = page.getByLabel('Prefix')
    await input.pressSequentially('user:1')
    await expect.poll(() => links.allTextContents()).toEqual(sorted.filter((key) => key.startsWith('user:1')))
    await input.fill('*1')
    await expect.poll(() => links.allTextContents()).toEqual(sorted.filter((key) => key.endsWith('1')))

    await input.fill('user:')
    await expect.poll(() => links.allTextContents()).toEqual(sorted.slice(0, 50))
    await button(page, 'Next').click()
    await found(page).toEqual(sorted.slice(50))
    expect(problems).toEqual([])
  })

  test('an edit stays plain where the quorums need no majority', async () => {
    const { url, put, get, putBucket } = await start(strongKind, { partitions: 4 })
    await putBucket('likes:', { kind: 'multi-master', r: 1, w: 1 })
    await put('likes:1', '{"value": "old"}')
    const { page } = await openPage(browser, `${url}/#/keys/likes%3A1`)
    await button(page, 'Edit').click()
    await put('likes:1', '{"value": "newer"}')
    await edit(page, 'edited')
    await page.getByText('Saved likes:1.').waitFor()
    expect(await get('likes:1')).toContain('edited')
  })

  test('keys and prefixes are shown with their invisible characters escaped', async () => {
    const { url, put, putBucket } = await start(strongKind, { partitions: 4 })
    const [prefix, shown] = [' a\u202e', '\\x20a\\u{202e}']
    const key = encodeURIComponent(`${prefix}k`)
    await putBucket(prefix, { kind: 'multi-master', n: 1 })
    await put('../history', '{}')
    await put('../indexes/i', JSON.stringify({ prefix: ' i\u202e', paths: ['p\u202e'] }))
    await put(encodeURIComponent(' i\u202ek'), '{"value": {"p\u202e": 1}}')
    const { page, problems } = await openPage(browser, `${url}/#/changes`)
    const expectEscaped = async (name: string, text: string) => {
      await card(page, name).getByText(text).first().waitFor()
      expect(await page.locator('main').evaluate((main) => main.outerHTML)).not.toContain('\u202e')
    }
    await page.getByText('Waiting for changes.').waitFor()
    await put(key, '{"value": 1}')
    await expectEscaped('Changes', `${shown}k`)
    await showView(page, 'Storage')
    await expectEscaped('Buckets', shown)
    await showView(page, 'Indexes')
    await expectEscaped('Indexes', '\\x20i\\u{202e}*')
    await page.goto(`${url}/#/keys/${key}`)
    await expectEscaped('Find keys', `${shown}k`)
    await expectEscaped('Big keys', `${shown}k`)
    await expectEscaped(`${shown}k`, `bucket ${shown}`)
    await confirm(page, 'Delete')
    await page.getByText(`Deleted ${shown}k.`).waitFor()
    expect(problems).toEqual([])
  })

  test('a move shows its progress and why it waits, until it has ended', async () => {
    const cluster = await createTestCluster({ nodes: 3, partitions: 2 })
    onTestFinished(() => cluster.close())
    const url = `http://127.0.0.1:${cluster.node(1).server.http.port}`
    const put = async (path: string, body: string) =>
      (await fetch(`${url}/api/v1/${path}`, { method: 'PUT', headers: { 'content-type': 'application/json' }, body }))
        .status
    for (const key of ['user:1', 'user:2']) expect(await put(`kv/${key}`, '{"value": 1}')).toBe(200)
    await cluster.stop(3)
    await expect.poll(() => put('buckets/user:', '{"kind": "multi-master"}'), { timeout: 30_000 }).toBe(200)
    const { page } = await openPage(browser, `${url}/#/storage`)
    const buckets = card(page, 'Buckets')
    await expect
      .poll(() => buckets.getByRole('status').allTextContents(), { timeout: 30_000 })
      .toEqual([
        'The keys of the bucket "user:" are moving to its new multi-master settings: 0 of about 2 are done. ' +
          'The move is waiting: node 3 is down or not ready, and a move needs all nodes.',
      ])
    await buckets.getByRole('cell', { name: 'multi-master (moving, 0 %)' }).waitFor()
    await expectAccessible(page)
    await cluster.restart(3)
    await buckets.getByRole('cell', { name: 'multi-master', exact: true }).waitFor({ timeout: 60_000 })
    expect(await buckets.getByRole('status').count()).toBe(0)
  })

  test('a prefix cannot turn the health line backwards', async () => {
    const cluster = await createTestCluster({ nodes: 2, partitions: 2 })
    onTestFinished(() => cluster.close())
    const url = `http://127.0.0.1:${cluster.node(1).server.http.port}`
    await fetch(`${url}/api/v1/buckets/${encodeURIComponent('a\u202e')}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: '{"kind": "multi-master", "n": 1}',
    })
    const { page } = await openPage(browser, url)
    await card(page, 'Health').getByText('In the bucket "a\\u{202e}", keys have only 1 copy').waitFor()
  })
})
