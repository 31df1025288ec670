import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const root = new URL('../../../', import.meta.url)
const installedVersion = (directory: string, name: string) =>
  JSON.parse(readFileSync(new URL(`${directory}/node_modules/${name}/package.json`, root), 'utf8')).version

test('the audit sends the bundled and pinned versions to the registry, and fails if one has an advisory', async () => {
  let asked: Record<string, string[]> = {}
  let advisories: object = {}
  // Implements only npm's bulk advisory endpoint.
  const registry = createServer(async (request, response) => {
    if (request.url !== '/-/npm/v1/security/advisories/bulk') return void response.writeHead(404).end('{}')
    asked = JSON.parse(String(gunzipSync(await buffer(request))))
    response.setHeader('content-type', 'application/json').end(JSON.stringify(advisories))
  }).listen(0, '127.0.0.1')
  await once(registry, 'listening')
  onTestFinished(() => void registry.close())
  using cache = new TemporaryDirectory()
  const flags = [
    `--registry=http://127.0.0.1:${(registry.address() as { port: number }).port}`,
    `--cache=${cache.path}`,
  ]
  const audit = () =>
    promisify(execFile)(process.execPath, [fileURLToPath(new URL('scripts/audit.mjs', root)), ...flags])

  expect((await audit()).stdout).toContain('found 0 vulnerabilities')
  expect(asked).toMatchObject({
    fastify: [installedVersion('apps/server', 'fastify')],
    preact: [installedVersion('apps/server', 'preact')],
    undici: [installedVersion('apps/server', 'undici')],
    'wasmoon-lua5.1': [installedVersion('apps/server', 'wasmoon-lua5.1')],
    '@aws-sdk/client-s3': [installedVersion('packages/backup', '@aws-sdk/client-s3')],
  })
  expect(asked).not.toHaveProperty('vitest')

  advisories = { fastify: [{ id: 1, url: '', title: 'A planted advisory', severity: 'low', vulnerable_versions: '*' }] }
  await expect(audit()).rejects.toMatchObject({ code: 1, stdout: expect.stringContaining('A planted advisory') })
})
