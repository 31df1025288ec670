import { ciCases } from '@caskade/engine/testing'
import { bucketKinds } from '@caskade/server/bucket-kinds'
import { expect, test } from 'vitest'
import { button, card, confirm, hasChromium, showView, startBrowser } from './browser.js'
import { startDemo } from './demo-process.js'
import { expectAccessible, openPage } from './page-checks.js'

test.skipIf(!hasChromium).each(ciCases(bucketKinds, 0))(
  'a new user finds a key, edits it, kills a node of the demo and reads what happened ($name)',
  async (kind) => {
    await using browser = await startBrowser()
    await using demo = await startDemo(kind.name)
    const { page, problems } = await openPage(browser, demo.url)
    await card(page, 'Health').getByText('Every partition has a leader and 3 copies. Any one node can fail').waitFor()
    await button(page, 'Send example requests').click()
    await card(page, 'By kind')
      .getByRole('row', { name: /HTTP reads [1-9]/ })
      .waitFor()
    await button(page, 'Stop example requests').click()
    await expectAccessible(page)

    await page.getByRole('link', { name: 'change a key' }).click()
    await page.getByLabel('Prefix').fill('example:user:7')
    await card(page, 'Find keys').getByText('1 key', { exact: true }).waitFor()
    await card(page, 'Find keys').getByRole('link').click()
    await button(page, 'Edit').click()
    await page.getByRole('textbox', { name: 'Value' }).fill('{"name": "Ada"}')
    await confirm(page, 'Save')
    await page.getByText('name: "Ada"').waitFor()

    // The examples begin again after a reload, and leave the edit alone.
    await page.goto(demo.url)
    await page.reload()
    await button(page, 'Send example requests').click()
    await page.waitForRequest((request) => request.postData()?.includes(btoa('example:user:8')) === true)
    await button(page, 'Stop example requests').click()
    await page.goto(`${demo.url}/#/keys/example%3Auser%3A7`)
    await page.getByText('name: "Ada"').waitFor()

    await page.getByRole('link', { name: 'Show it on the ring' }).click()
    await card(page, 'Where is a key?')
      .getByRole('row', { name: kind.differs('versions') ? /has a copy \d+/ : /leads \d+/ })
      .first()
      .waitFor()
    await card(page, 'Nodes')
      .getByRole('listitem')
      .last()
      .getByText(/Leads \d\d/)
      .waitFor()
    await page.locator('svg').getByText('Node 2').click()
    await card(page, 'Nodes').getByText('For other nodes').waitFor()
    await confirm(page, 'Kill node 3')
    await card(page, 'Health')
      .getByText(/Node 3 has been dead for \d+ s/)
      .waitFor()
    await card(page, 'What happened')
      .getByText(/Other nodes now lead the \d+ partitions of node 3/)
      .waitFor()
    await expectAccessible(page)

    await page.goBack()
    await page.getByText('name: "Ada"').waitFor()
    await showView(page, 'Logs')
    await page
      .getByText(/Could not reach node 3.*What to do:/)
      .first()
      .waitFor()
    await expectAccessible(page)
    await showView(page, 'Storage')
    await card(page, 'Levels').getByText('Level 6').waitFor()
    await expectAccessible(page)
    expect(problems).toEqual([])
  },
  300_000,
)
