import { freePort } from '@caskade/loadgen/testing'
import { bucketKinds, strongKind } from '@caskade/server/bucket-kinds'
import type { Page } from 'playwright-core'
import { describe, expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { button, card, hasChromium, showView } from './browser.js'
import { expectAccessible, pageOpener } from './page-checks.js'
import { type PageNode, start } from './page-node.js'

const keysOf = (count: number) => Array.from({ length: count }, (_, i) => `k${i}`)

/** The text of each row after its time. */
const rowsOf = async (page: Page) =>
  (await card(page, 'Changes').getByRole('listitem').allTextContents()).map((row) => row.replace(/^[\d:]{8}/, ''))
const rows = (page: Page) => expect.poll(() => rowsOf(page), { timeout: 60_000 })

describe.skipIf(!hasChromium)('the Changes view', () => {
  const open = pageOpener()

  async function openChanges({ url, put }: PageNode) {
    await put('../history', '{}')
    const opened = await open(`${url}/#/changes`)
    await opened.page.getByText('Waiting for changes.').waitFor()
    return opened
  }

  test.each(bucketKinds)('shows a deletion after a large MSET, and what a pause has missed ($name)', async (kind) => {
    const node = await start(kind)
    const { page, problems } = await openChanges(node)
    await node.fill(keysOf(55))
    await rows(page).toEqual(expect.arrayContaining(keysOf(55).map((key) => `put${key}"1"`)))
    await node.redis('DEL', 'k7')
    await rows(page).toContain('delk7')
    expect((await rowsOf(page)).find((row) => /k7("|$)/.test(row))).toBe('delk7')
    await button(page, 'Pause').click()
    await page.getByText('Paused.').waitFor()
    await node.redis('SET', 'paused', 'a')
    await button(page, 'Go on').click()
    await rows(page).toContain('putpaused"a"')
    expect(await page.getByText('quick writes may merge').count()).toBe(kind.differs('streamedStates') ? 1 : 0)
    expect(problems).toEqual([])
  })

  test('counts the changes that do not fit, and keeps its rows for Back', async () => {
    const node = await start(strongKind)
    const { page } = await openChanges(node)
    await node.fill(keysOf(3000))
    await rows(page).toContain('Skipped 2,800 earlier changes.')
    const shown = await rowsOf(page)
    expect([shown.length, shown[0], shown[199]]).toEqual([201, 'putk2999"1"', 'putk2800"1"'])
    await page.getByRole('link', { name: 'k2999' }).click()
    await card(page, 'k2999').waitFor()
    await node.redis('SET', 'away', 'a')
    await page.goBack()
    await rows(page).toEqual(['putaway"a"', ...shown.slice(0, 199), 'Skipped 2,801 earlier changes.'])
  })

  test('shows the writes that were made while it could not reach a restarting node', async () => {
    const directory = new TemporaryDirectory()
    onTestFinished(() => directory[Symbol.dispose]())
    const config = { dataDir: directory.path, httpPort: await freePort() }
    const first = await start(strongKind, config)
    const { page } = await openChanges(first)
    await first.redis('SET', 'before', 'a')
    await rows(page).toEqual(['putbefore"a"'])
    await first.node.close()
    await page.getByText('Not connected').waitFor()
    const unseen = await start(strongKind, { ...config, httpPort: 0 })
    await unseen.redis('SET', 'meanwhile', 'b')
    await unseen.node.close()
    await (await start(strongKind, config)).redis('SET', 'after', 'c')
    await rows(page).toEqual(['putafter"c"', 'putmeanwhile"b"', 'putbefore"a"'])
  })

  test('shows the time by the clock after that was set back', async () => {
    let aheadMs = 6 * 3_600_000
    const node = await start(strongKind, { clock: () => Date.now() + aheadMs })
    await node.fill(['early'])
    aheadMs = 0
    const { page } = await openChanges(node)
    const hourNow = () => new Date().getHours()
    const before = hourNow()
    await node.fill(['k'])
    const row = card(page, 'Changes').getByRole('listitem').filter({ hasText: 'putk' })
    await expect
      .poll(async () => [before, hourNow()].includes(Number.parseInt((await row.textContent())!, 10)))
      .toBe(true)
  })

  test('has a row for the changes that the history lacks, and for a cleared range', async () => {
    const node = await start(strongKind)
    const { page } = await openChanges(node)
    await showView(page, 'Now')
    await node.redis('CASKADE.HISTORY', 'OFF')
    await node.redis('SET', 'lost:1', 'a')
    await node.redis('CASKADE.HISTORY', 'ON')
    await showView(page, 'Changes')
    await page.getByText('An unknown number of changes is missing here').waitFor()
    await page.getByText('Waiting for changes.').waitFor()
    await fetch(`${node.url}/api/v1/kv/batch/clear?prefix=lost:`, { method: 'POST' })
    await rows(page).toEqual([
      expect.stringMatching(/^(clearthe keys from lost: up to lost;|dellost:1)$/),
      expect.stringContaining('missing'),
    ])
    await expectAccessible(page)
  })
})
