import { bucketKinds, strongKind } from '@caskade/server/bucket-kinds'
import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { button, card, hasChromium } from './browser.js'
import { expectAccessible, pageOpener } from './page-checks.js'
import { start } from './page-node.js'

const focusedText = (page: Page) =>
  page.evaluate('document.activeElement.ariaLabel ?? document.activeElement.textContent')

async function press(page: Page, name: string, status: string): Promise<void> {
  await button(page, name).press('Enter')
  await page.getByRole('status').getByText(status, { exact: true }).waitFor()
}

describe.skipIf(!hasChromium)('the lists of the admin page', () => {
  const open = pageOpener()

  test.each(bucketKinds)('an index is created, and its queries page in both directions ($name)', async (kind) => {
    const { url, put, redis } = await start(kind)
    const records = Array.from({ length: 60 }, (_, n) => [`o:${100 + n}`, JSON.stringify({ shop: 'a', n })])
    await redis('MSET', ...records.flat())
    await put('../indexes/other', '{"prefix": "o:", "paths": ["n"]}')
    const { page, problems } = await open(`${url}/#/indexes`)
    await button(page, 'New index').click()
    await page.getByLabel('Name').fill('by-shop')
    await page.getByLabel('Only keys that start with').fill('o:')
    await page.getByLabel('Field 1').fill('shop')
    await page.getByLabel('Field 2').fill('n')
    await expectAccessible(page)
    await button(page, 'Create').click()
    await page.getByText('Created the index by-shop.').waitFor()
    const chosen = card(page, 'Query').getByRole('combobox')
    await chosen.selectOption('by-shop')
    const found = () => card(page, 'Query').getByRole('link').allTextContents()
    const keys = records.map(([key]) => key)

    await page.getByLabel('shop is').fill('a')
    await press(page, 'Find', '1–20 of more')
    await press(page, 'Next', '21–40 of more')
    await press(page, 'Next', '41–60 of 60 records')
    expect([await found(), await button(page, 'Next').isDisabled(), await focusedText(page)]).toEqual([
      keys.slice(40),
      true,
      'Next',
    ])
    await press(page, 'Previous', '21–40 of more')
    expect(await found()).toEqual(keys.slice(20, 40))
    await page.getByLabel('From (n)').fill('1')
    await press(page, 'Find', '1–20 of more')
    await press(page, 'Next', '21–40 of more')
    await press(page, 'Next', '41–59 of 59 records')

    await page.getByRole('link', { name: 'o:159' }).click()
    await card(page, 'o:159').waitFor()
    await page.goBack()
    await page.getByText('41–59 of 59 records').waitFor()
    expect([await found(), await page.getByLabel('From (n)').inputValue()]).toEqual([keys.slice(41), '1'])

    await page.getByLabel('shop is').fill('')
    expect(await page.getByLabel('From (shop)').inputValue()).toBe('')
    await page.getByLabel('shop is').fill('a')
    expect(await page.getByLabel('From (n)').inputValue()).toBe('1')
    await chosen.selectOption('other')
    await expect.poll(found).toEqual([])
    expect([await button(page, 'Previous').count(), problems]).toEqual([0, []])
  })

  test('the pages of a set show their position, and the last one keeps the focus', async () => {
    const { url, redis } = await start(strongKind)
    await redis('SADD', 's', ...Array.from({ length: 170 }, (_, i) => `m${i}`))
    const { page } = await open(`${url}/#/keys/s`)
    await page.getByText('1–50 of 170 members, unordered').waitFor()
    for (const range of ['51–100', '101–150', '151–170'])
      await press(page, 'Next', `${range} of 170 members, unordered`)
    expect(await focusedText(page)).toBe('Next')
    for (const range of ['101–150', '51–100', '1–50'])
      await press(page, 'Previous', `${range} of 170 members, unordered`)
  })

  test('the list of keys is one stop of the Tab key, and has arrow keys', async () => {
    const { url, fill } = await start(strongKind)
    await fill(Array.from({ length: 50 }, (_, i) => `k${10 + i}`))
    const { page } = await open(`${url}/#/keys`)
    await card(page, 'Find keys').getByRole('link', { name: 'k59' }).waitFor()
    await page.getByLabel('Prefix').focus()
    for (const key of ['Tab', 'ArrowUp', 'ArrowDown', 'ArrowDown', 'ArrowDown', 'ArrowUp', 'Enter'])
      await page.keyboard.press(key)
    await card(page, 'k12').waitFor()
    const stops = []
    while (stops.at(-1) !== 'Prefix or pattern' && stops.length < 10) {
      await page.keyboard.press('Shift+Tab')
      stops.push(await focusedText(page))
    }
    expect(stops.filter((each) => each !== 'Next' && each !== 'Previous')).toEqual(['k12', 'Prefix or pattern'])
  })
})
