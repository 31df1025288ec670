import { isUtf8 } from 'node:buffer'
import { ciCases } from '@caskade/engine/testing'
import { freePort, RespClient } from '@caskade/loadgen/testing'
import { type BucketKind, bucketKinds, strongKind } from '@caskade/server/bucket-kinds'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { button, card, confirm, hasChromium, showView, startBrowser } from './browser.js'
import { expectAccessible, openPage } from './page-checks.js'
import { start } from './page-node.js'
import { hasScript, watchInTerminal } from './watch-terminal.js'

/** For tests that hardly depend on the kind of bucket. */
const strongInCi = ciCases(bucketKinds, 0)

/** Starts a node on which these keys can hold collections. */
async function startWithRedis(kind: BucketKind, keys: readonly string[]) {
  const { node, url, putBucket } = await start(kind)
  const redis = await RespClient.connect(node.resp.port)
  onTestFinished(() => redis.close())
  if (kind.differs('collections'))
    for (const key of keys) {
      expect(await redis.call('RPUSH', key, 'a')).toMatch(/^-WRONGBUCKET/)
      await putBucket(key, { kind: 'strong' })
    }
  return { url, redis }
}

async function memberCells(page: Page, key: string): Promise<string[]> {
  const table = card(page, key).getByRole('region', { name: 'Members of the collection' })
  await table.waitFor()
  return table.locator('td').allTextContents()
}

describe.skipIf(!hasChromium)('the admin page', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await startBrowser()
  })
  afterAll(() => browser.close())

  test.each(strongInCi)(
    'a key is written and deleted with the keyboard, and deleting asks first ($name)',
    async (kind) => {
      const { url, get } = await start(kind)
      const { page, problems } = await openPage(browser, url)
      const press = async (...keys: string[]) => {
        for (const key of keys) await page.keyboard.press(key)
      }
      await page.getByRole('link', { name: 'Write one here' }).press('Enter')
      await button(page, 'New key').press('Enter')
      await page.keyboard.insertText('foo')
      await press('Tab')
      await page.keyboard.insertText('<img src=x>')
      await press('Tab', 'Tab', 'ArrowDown')
      await expectAccessible(page)
      const beforeMs = Date.now()
      await press('Tab', 'Enter')
      // As CLUSTER KEYSLOT of Redis answers.
      await page.getByText('slot 12182').waitFor()
      await card(page, 'foo').getByText('<img src=x>').waitFor()
      await press('Tab', 'Tab', 'Tab', 'Enter')
      await page.getByRole('dialog', { name: 'Delete foo?' }).waitFor()
      await expectAccessible(page)
      await press('Enter')
      const { expiresAt, timestamp } = JSON.parse(await get('foo'))
      expect(expiresAt - 3_600_000).toSatisfy((ms: number) => ms >= beforeMs && ms <= Date.now())
      if (!kind.differs('timestamps')) expect(expiresAt - timestamp).toBe(3_600_000)
      await press('Enter', 'Tab', 'Enter')
      await page.getByText('There is no record with this key.').waitFor()
      expect(await get('foo')).toContain('CASKADE_NOT_FOUND')
      expect(problems).toEqual([])
    },
  )

  test.each(bucketKinds)('the history is switched on, and changes show as they happen ($name)', async (kind) => {
    const { url, put } = await start(kind)
    const { page, problems } = await openPage(browser, `${url}/#/changes`)
    await confirm(page, 'Switch on')
    await page.getByText('of at most 24 h').waitFor()
    await page.getByText('Waiting for changes.').waitFor()
    await put('order:1', '{"value": "<b>tea</b>"}')
    await card(page, 'Changes').getByText('<b>tea</b>').waitFor()
    await expectAccessible(page)
    await page.getByRole('link', { name: 'order:1' }).click()
    await card(page, 'order:1').waitFor()
    expect(problems).toEqual([])
  })

  test.each(strongInCi)('it says that eviction is on ($name)', async (kind) => {
    const { url } = await start(kind, { maxmemory: 100 << 20, maxmemoryPolicy: 'volatile-lru' })
    const { page, problems } = await openPage(browser, url)
    await card(page, 'Eviction').getByText('It is on: keys with an expiry are deleted above 100 MiB').waitFor()
    expect(problems).toEqual([])
  })

  test.each(strongInCi)('an index is listed, and its form finds records ($name)', async (kind) => {
    const { url, put } = await start(kind)
    await put('order:1', '{"value": {"customer": "ada", "total": 5}}')
    await put('order:2', '{"value": {"customer": "ada", "total": 30}}')
    await put('order:3', '{"value": {"customer": "bob", "total": 30}}')
    await put('../indexes/by-customer', '{"prefix": "order:", "paths": ["customer", "total"]}')
    const { page, problems } = await openPage(browser, `${url}/#/indexes`)
    await card(page, 'Indexes').getByText('ready', { exact: true }).waitFor()
    await page.getByLabel('customer is').fill('ada')
    await page.getByLabel('From (total)').fill('10')
    await button(page, 'Find').click()
    await page.getByRole('link', { name: 'order:2' }).waitFor()
    expect(await card(page, 'Query').getByRole('link').allTextContents()).toEqual(['order:2'])
    await page.getByLabel('From (total)').fill('"10"')
    await button(page, 'Find').click()
    await page.getByText('ask for the number 10, without quotes').waitFor()
    await expectAccessible(page)
    expect(problems).toEqual([])
  })

  test.each(bucketKinds)(
    'a node is not called empty because its deletions outnumber its keys ($name)',
    async (kind) => {
      const { node, url, put } = await start(kind)
      await put('kept', '{"value": 1}')
      await put('deleted', '{"value": 1}')
      await fetch(`${url}/api/v1/kv/deleted`, { method: 'DELETE' })
      await node.store.flush()
      expect(node.store.stats().keysEstimate).toBe(0)
      const { page } = await openPage(browser, url)
      await page.getByText('Healthy').waitFor()
      expect(await page.getByText('no keys yet').count()).toBe(0)
    },
  )

  test.each(strongInCi)('a collection is shown with its type and size, and cannot be edited ($name)', async (kind) => {
    const { url, redis } = await startWithRedis(kind, ['queue'])
    await redis.call('RPUSH', 'queue', 'a', 'b', 'c')
    const { page, problems } = await openPage(browser, `${url}/#/keys/queue`)
    await page.getByText('3 members', { exact: true }).waitFor()
    expect(await page.getByText('list', { exact: true }).count()).toBeGreaterThan(0)
    expect([await button(page, 'Edit').count(), problems]).toEqual([0, []])
  })

  test.each(strongInCi)('a million members are shown in pages, while the key changes ($name)', async (kind) => {
    const { url, redis } = await startWithRedis(kind, ['big'])
    for (let from = 0; from < 1_000_000; from += 10_000)
      await redis.call('RPUSH', 'big', ...Array.from({ length: 10_000 }, (_, i) => `<b>${from + i}`))
    const { page, problems } = await openPage(browser, `${url}/#/keys/big`)
    const turn = async (name: string, text: string) => {
      await card(page, 'big').getByRole('button', { name }).click()
      await card(page, 'big').getByText(text, { exact: true }).waitFor()
    }
    const rowsFrom = (first: number) => Array.from({ length: 50 }, (_, i) => [`${first + i}`, `<b>${first + i}`]).flat()
    expect(await memberCells(page, 'big')).toEqual(rowsFrom(0))
    expect(await button(page, 'Previous').isDisabled()).toBe(true)
    await turn('Next', '51–100 of 1,000,000 members')
    await turn('Next', '101–150 of 1,000,000 members')
    await turn('Previous', '51–100 of 1,000,000 members')
    expect(await memberCells(page, 'big')).toEqual(rowsFrom(50))
    await redis.call('DEL', 'big')
    await redis.call('SADD', 'big', ...rowsFrom(0))
    await turn('Next', 'set')
    expect(await card(page, 'big').textContent()).toMatch(/has changed.*50 of 100 members/)
    expect(problems).toEqual([])
    await redis.call('DEL', 'big')
    await turn('Next', 'There is no record with this key.')
  })

  test.each(strongInCi)('members of each type are shown as text, whatever they contain ($name)', async (kind) => {
    const { url, redis } = await startWithRedis(kind, ['h', 'l', 's', 'z', 'x'])
    const cases: [stored: string | Buffer, shown: string][] = [
      ['<img src=x onerror=alert(1)>&amp;', '<img src=x onerror=alert(1)>&amp;'],
      ['', '(empty)'],
      [' a b\0\x1b\r\n', '\\x20a b\\x00\\x1b\\r\\n'],
      ['\ufeffé\u202egpj.exe', '\\u{feff}é\\u{202e}gpj.exe'],
      [Buffer.of(0x61, 0xff, 0xc3), 'a\\xff\\xc3'],
      ['x'.repeat(100_000), `${'x'.repeat(1024)}… (shortened from 100,000 bytes)`],
    ]
    const scores = ['-inf', '-1.5', '0', '2', '1e+300', 'inf']
    for (const [i, [stored]] of cases.entries()) {
      await redis.call('HSET', 'h', stored, stored)
      await redis.call('RPUSH', 'l', stored)
      await redis.call('SADD', 's', stored)
      await redis.call('ZADD', 'z', scores[i]!, stored)
      await redis.call('XADD', 'x', `1-${i}`, stored, stored)
    }
    const rows: Record<string, (shown: string, i: number) => string[]> = {
      h: (shown) => [shown, shown],
      l: (shown, i) => [`${i}`, shown],
      s: (shown) => [shown],
      z: (shown, i) => [scores[i]!, shown],
      x: (shown, i) => [`1-${i}`, shown + shown],
    }
    const { page, problems } = await openPage(browser, `${url}/#/keys`)
    for (const [key, row] of Object.entries(rows)) {
      await page.goto(`${url}/#/keys/${key}`)
      expect((await memberCells(page, key)).sort()).toEqual(cases.flatMap(([, shown], i) => row(shown, i)).sort())
    }
    await expectAccessible(page)
    expect(problems).toEqual([])
  })

  test.each(strongInCi)(
    'members are shown under the rights of the user, who need not have GET ($name)',
    async (kind) => {
      const { url, redis } = await startWithRedis(kind, ['h', 'l'])
      await redis.call('HSET', 'h', 'name', 'Ada')
      await redis.call('RPUSH', 'l', 'secret')
      const setUser = async (rules: string) =>
        expect(await redis.call('ACL', 'SETUSER', ...rules.split(' '))).toBe('+OK\r\n')
      await setUser('admin on >y ~* &* +@all')
      await setUser('viewer on >x %R~* +info +hscan')
      await redis.call('AUTH', 'admin', 'y')
      await setUser('default off')
      const { page } = await openPage(browser, `${url}/#/keys/h`, {
        login: ['viewer', 'x'],
      })
      expect(await memberCells(page, 'h')).toEqual(['name', 'Ada'])
      await setUser('viewer +get')
      await page.goto(`${url}/#/keys/l`)
      await card(page, 'l').getByText("'lrange' command").waitFor()
      await setUser('viewer +lrange')
      await button(page, 'Try again').click()
      expect(await memberCells(page, 'l')).toEqual(['0', 'secret'])
    },
  )

  test.each(strongInCi)(
    'siblings are shown and merged, and one that the user has not seen stays ($name)',
    async (kind) => {
      const { url, put, get } = await start(kind, { partitions: 4 })
      await put('../buckets/cart:', '{"kind": "multi-master", "rule": "siblings"}')
      const { page, problems } = await openPage(browser, `${url}/#/keys`)
      await put('cart:grace', '{"value": 1}')
      await button(page, 'New key').click()
      await page.getByLabel('Key', { exact: true }).fill('cart:grace')
      await button(page, 'Save').click()
      await page.getByRole('alert').getByText('this key already exists').waitFor()
      await page.getByLabel('Key', { exact: true }).fill('cart:ada')
      await page.getByRole('textbox', { name: 'Value' }).fill('tea')
      await button(page, 'Save').click()
      await page.getByText('Saved cart:ada.').waitFor()
      await put('cart:ada', '{"value": ["milk"]}')
      await button(page, 'Reload').click()
      await page.getByText('This key has 2 siblings.').waitFor()
      await expectAccessible(page)
      await button(page, 'Merge').click()
      const merged = '["tea \\"]", "milk", 12345678901234567890]'
      await page.getByRole('textbox', { name: 'Value' }).fill(merged)
      await put('cart:ada', '{"value": "unseen"}')
      await confirm(page, 'Save')
      await page.getByText('unseen').waitFor()
      expect(JSON.parse(await get('cart:ada')).siblings).toHaveLength(2)
      await confirm(page, 'Keep only sibling 1')
      await button(page, 'Edit').waitFor()
      expect(await get('cart:ada')).toContain(`"value":${merged},"version"`)
      await confirm(page, 'Delete')
      await page.getByText('There is no record with this key.').waitFor()
      expect(problems).toEqual([expect.stringContaining('412')])
    },
  )

  test.each(strongInCi)(
    'the changes of a multi-master bucket show, with the number of siblings ($name)',
    async (kind) => {
      const { url, put } = await start(kind, { partitions: 4 })
      await put('../buckets/cart:', '{"kind": "multi-master", "rule": "siblings"}')
      await put('../history', '{}')
      const { page, problems } = await openPage(browser, `${url}/#/changes`)
      await page.getByText('Waiting for changes.').waitFor()
      for (const value of ['tea', 'milk']) await put('cart:ada', JSON.stringify({ value }))
      await card(page, 'Changes').getByText('2 siblings').first().waitFor()
      expect(problems).toEqual([])
    },
  )

  test.each(bucketKinds)(
    'an edit keeps a binary key, long numbers and the expiry, and does not replace a newer write ($name)',
    async (kind) => {
      const { url, put, get } = await start(kind)
      const value = '{"id": 12345678901234567890,"version":[null]}'
      await put('z%ff', `{"value": ${value}, "expiresAt": 9000000000000}`)
      for (let i = 0; i < 50; i++) await put(`key${i}`, '{"value": 1}')
      const { page } = await openPage(browser, `${url}/#/keys`)
      const link = card(page, 'Find keys').getByRole('link', { name: 'z%ff' })
      await button(page, 'Next').waitFor()
      await button(page, 'Next').click()
      await link.click()
      await page.getByText('id: 12345678901234567890').waitFor()
      await expectAccessible(page)
      await button(page, 'Edit').click()
      await confirm(page, 'Save')
      await page.getByText('Saved z%ff.').waitFor()
      expect(await get('z%ff')).toContain(`"value":${value},"version":${kind.differs('versions') ? '' : 52}`)
      expect(await get('z%ff')).toContain('"expiresAt":9000000000000')
      await button(page, 'Edit').click()
      await put('z%ff', '{"value": "newer"}')
      await confirm(page, 'Save')
      await page.getByRole('alert').getByText('another client has written').waitFor()
      await page.keyboard.press('Escape')
      await button(page, 'Cancel').click()
      await page.getByText('newer').waitFor()
      await put('z%ff', '{"value": "newest"}')
      await confirm(page, 'Delete')
      await page.getByRole('alert').getByText('another client has written').waitFor()
      expect(await get('z%ff')).toContain('newest')
    },
  )

  test.each(strongInCi)('an edit changes no other bytes of the value ($name)', async (kind) => {
    const { url } = await start(kind)
    const { page, problems } = await openPage(browser, url)
    const cases: [before: Buffer, typed: string, after: Buffer][] = [
      [Buffer.from('\ufeffa\r\nb\r\n'), 'c\nd', Buffer.from('\ufeffa\r\nb\r\nc\r\nd')],
      [
        Buffer.from('\n a\0\x1b\re\u0301\r\n\u2028\u00a0\t😀 '),
        '!',
        Buffer.from('\n a\0\x1b\re\u0301\r\n\u2028\u00a0\t😀 !'),
      ],
      [Buffer.of(0xff, 0x0d, 0x0a), '\nAA==', Buffer.of(0xff, 0x0d, 0x0a, 0)],
      [Buffer.alloc(110_000, `${'\x01'.repeat(999)}\n`), '', Buffer.alloc(110_000, `${'\x01'.repeat(999)}\n`)],
    ]
    for (const [i, [before, typed, after]] of cases.entries()) {
      const path = `${url}/api/v1/kv/k${i}`
      const body = JSON.stringify({
        value: before.toString('base64'),
        encoding: isUtf8(before) ? 'base64-text' : 'base64',
      })
      await fetch(path, { method: 'PUT', body, headers: { 'content-type': 'application/json' } })
      await page.goto(`${url}/#/keys/k${i}`)
      await card(page, `k${i}`).getByRole('button', { name: 'Edit' }).click()
      await page.getByRole('textbox', { name: 'Value' }).press('Control+End')
      await page.keyboard.type(typed)
      await confirm(page, 'Save')
      await page.getByText(`Saved k${i}.`).waitFor()
      const stored = await fetch(path, { headers: { accept: 'application/octet-stream' } })
      expect(Buffer.from(await stored.arrayBuffer())).toEqual(after)
    }
    expect(problems).toEqual([])
  })

  test.each(bucketKinds)('the search takes a prefix or a pattern, also over several pages ($name)', async (kind) => {
    const { url, get, fill } = await start(kind)
    const users = Array.from({ length: 1200 }, (_, i) => `user:${1000 + i}:${i % 20 === 0 ? 'name' : 'age'}`)
    await fill([...users, 'users', 'a[1]?x=é'])
    const { page, problems } = await openPage(browser, `${url}/#/keys`)
    const list = async (query = '') => JSON.parse(await get(`../kv?prefix=user:&limit=1000${query}`))
    const { items, cursor } = await list()
    const listed: string[] = [...items, ...(await list(`&cursor=${cursor}`)).items].map(({ key }) => key)
    expect(listed).toEqual(users)
    const found = () =>
      expect.poll(() => card(page, 'Find keys').getByRole('link').allTextContents(), { timeout: 60_000 })
    const names = listed.filter((key) => key.endsWith(':name'))
    for (const [text, keys] of [
      ['user:*', listed.slice(0, 50)],
      ['*s', ['users']],
      ['user:10[01]?:name', ['user:1000:name']],
      ['a[1]?', ['a[1]?x=é']],
      ['user:*:name', names.slice(0, 50)],
    ] as const) {
      await page.getByLabel('Prefix').fill(text)
      await found().toEqual(keys)
    }
    await button(page, 'Next').click()
    await found().toEqual(names.slice(50))
    expect(problems).toEqual([])
  })

  test.each(strongInCi)(
    'with a password: the page works, disconnects while hidden, and tells when its node is away ($name)',
    async (kind) => {
      const password = 'secret'
      // Bitcask has no buckets.
      const { node } = await start(strongKind, { password, store: 'bitcask', httpPort: await freePort() })
      const { port } = node.http
      const { page, problems } = await openPage(browser, `http://node.test:${port}/#/keys/a`, {
        login: ['', password],
      })
      await page.getByText('There is no record with this key.').waitFor()
      await showView(page, 'Storage')
      expect(await card(page, 'Data files').textContent()).not.toContain('NaN')
      expect(await card(page, 'Background tasks').textContent()).toMatch(/Last success.*collector.*scrub/)
      const setHidden = (value: boolean) =>
        page.evaluate(
          `Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true }).dispatchEvent(new Event('visibilitychange'))`,
        )
      await Promise.all([
        page.waitForEvent('requestfailed', (request) => request.url().endsWith('/events')),
        setHidden(true),
      ])
      await Promise.all([page.waitForResponse('**/events'), setHidden(false)])
      expect(problems).toEqual([])
      await node.close()
      await page.getByText('Not connected').waitFor()
      await start(kind, { password, httpPort: port })
      await card(page, 'Levels').waitFor()
    },
  )

  test.each(strongInCi)('a read-only user sees records and no button that changes anything ($name)', async (kind) => {
    const { url, put } = await start(kind)
    await put('a', '{"value": "shown"}')
    for (const [name, body] of Object.entries({
      viewer: { rules: '%R~* +@read +info', password: 'x' },
      default: { rules: 'off' },
    })) {
      const headers = { 'content-type': 'application/json' }
      await fetch(`${url}/api/v1/users/${name}`, { method: 'PUT', headers, body: JSON.stringify(body) })
    }
    const { page, problems } = await openPage(browser, `${url}/#/keys/a`, {
      login: ['viewer', 'x'],
    })
    await page.getByText('viewer (read-only)').waitFor()
    await card(page, 'a').getByText('shown').waitFor()
    await page.getByText('Where it is').waitFor()
    await expectAccessible(page)
    for (const name of ['New key', 'Edit', 'Delete']) expect(await button(page, name).count()).toBe(0)
    for (const name of ['Now', 'Ring', 'Indexes', 'Storage', 'Changes']) {
      await showView(page, name)
      expect(await button(page, 'New index').count()).toBe(0)
    }
    await page.getByText('History is off').waitFor()
    expect(await button(page, 'Switch on').count()).toBe(0)
    expect(problems).toEqual([])
  })

  test.each(strongInCi)(
    'another site reaches a node neither by its own name (DNS rebinding) nor by the address of the node ($name)',
    async (kind) => {
      const { node, url } = await start(kind)
      const { page } = await openPage(browser, `http://evil.test:${node.http.port}`)
      expect(await page.content()).toContain('CASKADE_FORBIDDEN_HOST')
      await Promise.all([page.waitForURL(`${url}/**`), page.evaluate(`location.href = '${url}/api/v1/kv'`)])
      expect(await page.content()).toContain('CASKADE_FORBIDDEN_ORIGIN')
    },
  )
})

test.skipIf(!hasScript).each(bucketKinds)(
  'status --watch fills the terminal, outlasts the node, and restores the screen ($name)',
  async (kind) => {
    const { node, url, put } = await start(kind, { partitions: 1024 })
    await put('big%1B[2J', '{"value": "hello"}')
    await using watch = watchInTerminal(url, 80, 24)
    const text = () => expect.poll(watch.text, { timeout: 60_000 })
    await text().toMatch(
      /^Caskade.*This standalone node has all records.*\n1 +alive +1,024.*Redis reads.*Big keys {2}big\\x1b\[2J \(5 B\)/s,
    )
    expect(watch.text()).not.toContain('…')
    await node.close()
    await text().toContain('nothing answers')
    expect(watch.text()).not.toContain('alive')
    expect(await watch.quit()).toBe(0)
    await text().not.toContain('Caskade')
  },
)
