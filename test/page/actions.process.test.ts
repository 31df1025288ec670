import { ciCases } from '@caskade/engine/testing'
import { bucketKinds, strongKind } from '@caskade/server/bucket-kinds'
import type { Page, Route } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { button, card, confirm, hasChromium } from './browser.js'
import { expectAccessible, pageOpener } from './page-checks.js'
import { start } from './page-node.js'

const writes = '**/batch/write*'
const valueField = (page: Page) => page.getByRole('textbox', { name: 'Value' })

/** Holds the page's writes on their way to the node. */
async function holdWrites(page: Page): Promise<Route[]> {
  const held: Route[] = []
  await page.route(writes, (route) => void held.push(route))
  return held
}

/** Lets the node apply the next write, and drops the reply. */
const loseNextReply = (page: Page) =>
  page.route(writes, (route) => route.fetch().then(() => route.abort()), { times: 1 })

async function edit(page: Page, text: string): Promise<void> {
  await button(page, 'Edit').click()
  await valueField(page).fill(text)
}

describe.skipIf(!hasChromium)('the actions of the admin page', () => {
  const open = pageOpener()

  test.each(bucketKinds)('JSON stays in its index, and keeps its type, when it is saved ($name)', async (kind) => {
    const { url, put, get, redis } = await start(kind)
    await put('../indexes/by-customer', '{"prefix": "order:", "paths": ["customer.id"]}')
    const json = '{"customer":{"id":88}}'
    await redis('SET', 'order:1', json)
    await put('order:2', `{"value": ${json}}`)
    const { page, problems } = await open(url)
    for (const key of ['order:1', 'order:2']) {
      await page.goto(`${url}/#/keys/${key}`)
      await card(page, key).getByRole('button', { name: 'Edit' }).click()
      await confirm(page, 'Save')
      await page.getByText(`Saved ${key}.`).waitFor()
    }
    await button(page, 'New key').click()
    await page.getByLabel('Key', { exact: true }).fill('order:3')
    await valueField(page).fill(json)
    await button(page, 'Save').click()
    await page.getByText('Saved order:3.').waitFor()
    const found = async () => JSON.parse(await get('../indexes/by-customer/records?eq=88')).items
    await expect.poll(found).toHaveLength(3)
    const values = Object.fromEntries((await found()).map(({ key, value }: never) => [key, value]))
    expect(values).toEqual({ 'order:1': json, 'order:2': JSON.parse(json), 'order:3': json })
    expect(problems).toEqual([])
  })

  test('a confirmed deletion is pending, cannot be cancelled, and leaves another key on the screen', async () => {
    const { url, fill, get } = await start(strongKind)
    await fill(['a', 'b'])
    const { page } = await open(`${url}/#/keys/b`)
    await card(page, 'Find keys').getByRole('link', { name: 'a' }).click()
    await card(page, 'a').getByText('Version').first().waitFor()
    const held = await holdWrites(page)
    await confirm(page, 'Delete')
    const dialog = page.getByRole('dialog')
    await dialog.getByText('can no longer be cancelled').waitFor()
    for (const each of await dialog.getByRole('button').all()) {
      expect(await each.isDisabled()).toBe(true)
      await each.click({ force: true })
    }
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape')
    await dialog.getByText('can no longer be cancelled').waitFor()
    await page.goBack()
    await card(page, 'b').waitFor()
    expect(held).toHaveLength(1)
    await held[0]!.continue()
    await page.getByRole('alert').getByText('Deleted a.').waitFor()
    expect([new URL(page.url()).hash, await get('a')]).toEqual(['#/keys/b', expect.stringContaining('NOT_FOUND')])
    await expectAccessible(page)
    await button(page, 'Dismiss').click()
    await page.getByText('Deleted a.').waitFor({ state: 'detached' })
  })

  test('a double click saves once, and a failure is reported after the user has left', async () => {
    const { url, put } = await start(strongKind)
    const { page } = await open(`${url}/#/keys`)
    const held = await holdWrites(page)
    await button(page, 'New key').click()
    await page.getByLabel('Key', { exact: true }).fill('k')
    await button(page, 'Save').dblclick()
    expect(await button(page, 'Saving…').isDisabled()).toBe(true)
    await page.getByLabel('Key', { exact: true }).press('Enter')
    await page.getByRole('link', { name: 'Now' }).click()
    await card(page, 'By kind').waitFor()
    await put('k', '{"value": "first"}')
    expect(held).toHaveLength(1)
    await held[0]!.continue()
    await page.getByText('Save k: Nothing was changed: this key already exists.').waitFor()
  })

  test.each(bucketKinds)('a lost reply is reported by what the node has stored ($name)', async (kind) => {
    const { url, fill, get } = await start(kind)
    await fill(['k'])
    const { page } = await open(`${url}/#/keys/k`)
    await edit(page, 'second')
    await loseNextReply(page)
    await confirm(page, 'Save')
    await page.getByText('k now has your value. The node did not confirm').waitFor()

    // The read that follows fails too, so only the next attempt can tell.
    await edit(page, 'third')
    await loseNextReply(page)
    await page.route('**/kv/batch', (route) => route.abort(), { times: 1 })
    await confirm(page, 'Save')
    await page.getByRole('alert').getByText('The outcome is unknown').waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click()
    await page.getByText('k now has your value.').waitFor()
    await card(page, 'k').getByText('third').waitFor()

    await page.route(writes, (route) => route.fulfill({ status: 504, body: 'Gateway Timeout' }), { times: 1 })
    await confirm(page, 'Delete')
    await page.getByRole('alert').getByText('The outcome is unknown').waitFor()
    expect(await get('k')).toContain('third')
    await loseNextReply(page)
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
    await page.getByText('k no longer exists.').waitFor()
  })

  test.each(bucketKinds)('a conflict keeps the typed value, and names its cause ($name)', async (kind) => {
    const { url, get, redis } = await start(kind)
    await redis('SET', 'k', 'first')
    const { page } = await open(`${url}/#/keys/k`)
    await edit(page, 'typed')
    await redis('SET', 'k', 'theirs', 'EX', '3600')
    await confirm(page, 'Save')
    await page.getByRole('alert').getByText('another client has written this key').waitFor()
    await button(page, 'Reload, and keep my text').click()
    await card(page, 'k').getByText('theirs').waitFor()
    await expectAccessible(page)
    await redis('PEXPIRE', 'k', '1')
    await expect.poll(() => get('k')).toContain('NOT_FOUND')
    await confirm(page, 'Save')
    await page.getByRole('alert').getByText('this key has expired').waitFor()
    await button(page, 'Reload, and keep my text').click()
    await page.getByText('Saving creates it again.').waitFor()
    await confirm(page, 'Save')
    await page.getByText('Saved k.').waitFor()
    expect(await redis('GET', 'k')).toBe('$5\r\ntyped\r\n')
  })

  test.each(ciCases(bucketKinds, 0))(
    'Back shows a key that was created again without "Deleted" ($name)',
    async (kind) => {
      const { url, fill, redis } = await start(kind)
      await fill(['a', 'b'])
      const { page } = await open(`${url}/#/keys/a`)
      await confirm(page, 'Delete')
      await page.getByText('Deleted a.').waitFor()
      await redis('SET', 'a', 'again')
      await card(page, 'Find keys').getByRole('link', { name: 'b' }).click()
      await card(page, 'b').waitFor()
      await page.goBack()
      await card(page, 'a').getByText('again').waitFor()
      expect(await page.getByText('Deleted a.').count()).toBe(0)
    },
  )

  test('invalid JSON is refused with its position', async () => {
    const { url, get } = await start(strongKind)
    const { page, problems } = await open(`${url}/#/keys`)
    await button(page, 'New key').click()
    await page.getByLabel('Key', { exact: true }).fill('k')
    await valueField(page).fill('{\n  "a": 1,\n}')
    await page.getByLabel('Type').selectOption('JSON')
    await button(page, 'Save').click()
    expect(await page.getByRole('alert').textContent()).toBe(
      'The value is not valid JSON at line 3, column 1. Correct it, or choose the type Text.',
    )
    expect([await get('k'), problems]).toEqual([expect.stringContaining('NOT_FOUND'), []])
  })
})
