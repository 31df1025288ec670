import axe from 'axe-core'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import { desktop, logIn, phone, startBrowser } from './browser.js'

type PageOptions = BrowserContextOptions & { login?: [name: string, password: string] }

/** `problems` gets errors and warnings of the console after the login, and requests to other addresses. */
export async function openPage(browser: Browser, url: string, { login, ...options }: PageOptions = {}) {
  const page = await browser.newPage({ viewport: desktop, reducedMotion: 'reduce', ...options })
  onTestFinished(() => page.close())
  page.setDefaultTimeout(100_000)
  const problems: string[] = []
  page.on('console', (message) => ['error', 'warning'].includes(message.type()) && problems.push(message.text()))
  page.on('pageerror', (error) => problems.push(String(error)))
  page.on('request', (request) => request.url().startsWith(new URL(url).origin) || problems.push(request.url()))
  await page.goto(url)
  if (login !== undefined) {
    await logIn(page, ...login)
    await page.getByRole('button', { name: 'Log out' }).waitFor()
    problems.splice(0, problems.length, ...problems.filter((each) => !each.includes('401')))
  }
  return { page, problems }
}

/** Starts a browser for the tests of a suite, and returns `openPage` for it. */
export function pageOpener(): (url: string, options?: PageOptions) => ReturnType<typeof openPage> {
  let browser: Browser
  beforeAll(async () => {
    browser = await startBrowser()
  })
  afterAll(() => browser.close())
  return (url, options) => openPage(browser, url, options)
}

/** All rules of axe-core, dark on a phone and light on a desktop. Nothing may be wider than the screen. */
export async function expectAccessible(page: Page): Promise<void> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(axe.source)
  for (const [colorScheme, viewport] of [
    ['dark', phone],
    ['light', desktop],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize(viewport)
    const violations = await page.evaluate<axe.Result[]>(
      `axe.run({ resultTypes: ['violations'] }).then((found) => found.violations)`,
    )
    expect(
      violations.flatMap(({ nodes }) => nodes.map(({ html, failureSummary }) => `${html} ${failureSummary}`)),
    ).toEqual([])
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(viewport.width)
  }
}
