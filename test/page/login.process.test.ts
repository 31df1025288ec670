import { strongKind } from '@caskade/server/bucket-kinds'
import { describe, expect, test } from 'vitest'
import { button, card, hasChromium, logIn, showView } from './browser.js'
import { expectAccessible, pageOpener } from './page-checks.js'
import { start } from './page-node.js'

describe.skipIf(!hasChromium)('the login of the admin page', () => {
  const open = pageOpener()

  async function startWithUser(rules: string, password?: string) {
    const node = await start(strongKind, { password })
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${password}` }
    const ask = async (method: string, path: string, body?: object) =>
      expect((await fetch(`${node.url}/api/v1/${path}`, { method, headers, body: JSON.stringify(body) })).ok).toBe(true)
    await ask('PUT', 'users/ada', { rules, password: 'pä:ss' })
    return { url: node.url, ask }
  }

  test('a wrong password can be corrected, a reload keeps the login, and logging out leaves nothing', async () => {
    const { url, ask } = await startWithUser('~* +@all', 'secret')
    await ask('PUT', 'kv/private', { value: 'shown' })
    const { page } = await open(`${url}/#/keys/private`)
    await card(page, 'Log in').waitFor()
    await expectAccessible(page)
    for (const [name, password] of [
      ['ada', 'secret'],
      ['nobody', 'secret'],
      ['', 'wrong'],
    ] as const) {
      await Promise.all([page.waitForResponse('**/page/user'), logIn(page, name, password)])
      await page.getByRole('alert').getByText('The user name or the password is wrong.').waitFor()
    }
    await logIn(page, 'ada', 'pä:ss')
    await card(page, 'private').getByText('shown').waitFor()
    await page.reload()
    await card(page, 'private').getByText('shown').waitFor()
    expect(await page.context().cookies()).toEqual([])
    await page.getByLabel('Prefix').fill('priv')
    await button(page, 'Log out').click()
    await page.getByText('You have logged out.').waitFor()
    expect(await page.evaluate('sessionStorage.length')).toBe(0)
    await logIn(page, '', 'secret')
    expect(await page.getByLabel('Prefix').inputValue()).toBe('')
    await button(page, 'Log out').click()
    await page.reload()
    await card(page, 'Log in').waitFor()
  })

  test.each([
    [
      'its password changes',
      'secret',
      'PUT',
      { rules: '~* +@all', password: 'another' },
      'Your login is no longer valid',
    ],
    ['it is deleted', 'secret', 'DELETE', undefined, 'Your login is no longer valid'],
    ['it is deleted from a node without a password', undefined, 'DELETE', undefined, 'The user ada no longer exists.'],
  ])('a user returns to the login if %s', async (_, password, method, body, reason) => {
    const { url, ask } = await startWithUser('~* +@all', password)
    const { page } = await open(url)
    if (password === undefined) await button(page, 'Change user').click()
    await logIn(page, 'ada', 'pä:ss')
    await page.getByText('Healthy').waitFor()
    await ask(method, 'users/ada', body)
    await card(page, 'Log in').getByText(reason).waitFor()
    expect(await page.getByText(/Healthy|does not answer/).count()).toBe(0)
  })

  test('a user who is limited to prefixes begins with the keys and changes of one', async () => {
    const { url, ask } = await startWithUser('~orders:* %R~u:* %W~w* +@all', 'secret')
    for (const key of ['u:1', 'other']) await ask('PUT', `kv/${key}`, { value: 1 })
    await ask('PUT', 'history', {})
    const { page, problems } = await open(`${url}/#/keys`, { login: ['ada', 'pä:ss'] })
    await card(page, 'Find keys').getByRole('link', { name: 'u:1' }).waitFor()
    await page.getByLabel('Prefix').fill('')
    await page.getByText('You may list the keys that start with u: or orders:').waitFor()
    await expect.poll(() => card(page, 'Find keys').getByRole('link').count()).toBe(0)
    await showView(page, 'Changes')
    await page.getByText('Waiting for changes.').waitFor()
    expect([await page.getByRole('alert').count(), problems]).toEqual([0, []])
  })
})
