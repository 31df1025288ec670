import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { createTestCluster } from '@caskade/server/testing'
import { afterAll, describe, expect, test } from 'vitest'
import { blocksOf } from '../support/page-blocks.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// The examples of the guides, with requests that overlap.

const directory = new TemporaryDirectory()
symlinkSync(fileURLToPath(new URL('../../node_modules', import.meta.url)), join(directory.path, 'node_modules'))
const node = await createTestCluster()
afterAll(() => node.close().then(() => directory[Symbol.dispose]()))
let count = 0

/** The first module of a guide, with another place for its database. */
function moduleOf(guide: string, opened: string) {
  const { text } = blocksOf(`docs/guides/${guide}.md`).find(({ language }) => language === 'js')!
  const path = join(directory.path, `${count++}.mjs`)
  writeFileSync(path, text.replace(/open\('.*?'\)/, `open(${opened})`))
  return import(pathToFileURL(path).href)
}

describe.each([
  ['embedded', "':memory:'"],
  ['with a node', `'caskade://${node.host}:${node.port}', { timeoutMs: 60_000 }`],
])('%s', (_name, opened) => {
  test('a slow request undoes neither a logout nor the change of another request', async () => {
    const { store } = await moduleOf('sessions-in-express', opened)
    const call = (name: string, ...args: unknown[]) => promisify(store[name]).call(store, 'id', ...args)
    await call('set', { user: 'ada', cookie: { maxAge: 600_000 } })
    const ofSlowRequest = await call('get')
    await call('set', { ...ofSlowRequest, theme: 'dark' })
    await call('touch', ofSlowRequest)
    expect(await call('get')).toMatchObject({ user: 'ada', theme: 'dark' })
    await call('destroy')
    for (const end of ['touch', 'set']) {
      await call(end, ofSlowRequest)
      expect(await call('get')).toBeNull()
    }
    // Its cookie has expired meanwhile.
    await call('touch', { cookie: { maxAge: -1 } })
  })

  test('each of many requests at once gets a count of its own', async () => {
    const { countRequest } = await moduleOf('rate-limits', opened)
    const counts = await Promise.all(Array.from({ length: 10 }, () => countRequest('::1')))
    expect(new Set(counts).size).toBe(10)
  })
})
