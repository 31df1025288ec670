import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Program } from '@caskade/server/processes'
import { open } from 'caskade'
import { Redis } from 'ioredis'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { credentials, withStore } from '../backup/object-stores.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { pagesNamedInMessages } from '../tidy/named-pages.js'

const run = promisify(execFile)
const root = fileURLToPath(new URL('../../..', import.meta.url))
const { accessKeyId, secretAccessKey } = credentials
const host = `127.20.${(process.pid >> 8) & 255}.${process.pid & 255}`
const url = `http://${host}:7380`

/** The variables of a user with this home directory, who has the credentials of the object store in this place. */
export function userWithCredentials(home: string, location: 'environment' | 'profile'): NodeJS.ProcessEnv {
  const env = { PATH: process.env.PATH, HOME: home, AWS_EC2_METADATA_DISABLED: 'true' }
  if (location === 'environment')
    return { ...env, AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey }
  mkdirSync(join(home, '.aws'))
  const profile = `[backups]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`
  writeFileSync(join(home, '.aws/credentials'), profile)
  return { ...env, AWS_PROFILE: 'backups' }
}

/**
 * Uses each part of an installed command that loads a file, a worker or a dependency of its own. npm has installed it in
 * `project`, and `packages` is the directory that has `@caskade/server`.
 */
export function installedCommandSuite(project: string, packages: string): void {
  describe.runIf(process.platform === 'linux')('the installed command', () => {
    const command = join(project, 'node_modules/.bin/caskade')
    const home = new TemporaryDirectory()
    const caskade = async (line: string, env: NodeJS.ProcessEnv = { PATH: process.env.PATH, HOME: home.path }) =>
      (await run(command, line.split(' '), { cwd: env.HOME, env })).stdout
    let nodes: Program | undefined
    let redis: Redis

    beforeAll(async () => {
      await caskade('cert init --cert-dir tls')
      // On a loopback address of their own, the nodes can have the consecutive default ports.
      const hosts = ['resp', 'http', 'peer'].map((name) => `--${name}-host=${host}`)
      nodes = new Program([command, 'server', '--nodes=3', '--partitions=16', ...hosts], {
        cwd: home.path,
        env: { HOME: home.path, NODE_PATH: undefined, CASKADE_CLUSTER_SECRET_FILE: 'tls/cluster-secret' },
      })
      await nodes.printed(/^NODE /m)
      const hasAllCopies = async () => expect(await caskade(`status --url ${url}`)).toContain('Any one node can fail')
      await vi.waitFor(hasAllCopies, { interval: 500 })
      redis = new Redis(7379, host)
    })
    afterAll(async () => {
      redis?.disconnect()
      await nodes?.signal('SIGTERM')
      home[Symbol.dispose]()
    })

    test('runs Lua in a cluster of three nodes', async () => {
      const status = await vi.waitFor(() => caskade(`status --url ${url}`), { interval: 500 })
      expect(status.match(/^\d +alive/gm)).toHaveLength(3)
      const script = "return redis.call('incrby', KEYS[1], 2) + redis.call('incr', KEYS[2])"
      expect(await redis.eval(script, 2, 'a', 'b')).toBe(3)
    })

    test('runs a large command in its thread, also from Lua', async () => {
      const largeCommands = async () =>
        Number(/^caskade_resp_large_commands_total\S* (\d+)/m.exec(await (await fetch(`${url}/metrics`)).text())![1])
      for (let from = 0; from < 60_000; from += 5000)
        await redis.rpush('numbers', ...Array.from({ length: 5000 }, (_, i) => from + i))
      const before = await largeCommands()
      expect((await redis.sort('numbers', 'DESC')) as string[]).toHaveLength(60_000)
      expect(await redis.eval("return redis.call('sort', KEYS[1], 'DESC')[1]", 1, 'numbers')).toBe('59999')
      expect(await largeCommands()).toBe(before + 2)
    })

    test.each([
      ['/', '<title>Caskade'],
      ['/page/index.js', 'page/events'],
      ['/openapi.json', '"title":"Caskade"'],
    ])('serves %s', async (path, text) => {
      const response = await fetch(url + path)
      expect([response.status, await response.text()]).toEqual([200, expect.stringContaining(text)])
    })

    withStore('minio', (s3) => {
      test.each(['environment', 'profile'] as const)(
        'backs up and restores with credentials of the %s',
        async (location) => {
          using user = new TemporaryDirectory()
          const env = userWithCredentials(user.path, location)
          const target = `s3://backups/${location} --s3-endpoint ${s3.endpoint}`
          await redis.set('place', location)
          await caskade('key new --backup', env)
          await caskade(`backup run ${target} --once --key-file write.key --url ${url}`, env)
          await caskade(`restore ${target} --key-file restore.key --data-dir restored`, env)
          await using restored = await open(join(user.path, 'restored'))
          expect(String(await restored.get('place'))).toBe(location)
        },
      )
    })

    test('hashes passwords, makes certificates, and runs the load generator', async () => {
      await redis.acl('SETUSER', 'ada', 'on', '>correct-horse', '~*', '+@all')
      expect(await redis.auth('ada', 'correct-horse')).toBe('OK')
      expect(readFileSync(join(home.path, 'tls/ca.crt'), 'utf8')).toContain('BEGIN CERTIFICATE')
      expect(await caskade(`bench --requests 200 --clients 2 --url ${url}`)).toMatch(
        /^REQUEST +PER SECOND.*SET +[\d,]+ /s,
      )
    })

    test('prints each page of the manual that a message names', async () => {
      const pages = pagesNamedInMessages(root)
      expect(pages).not.toEqual([])
      pages.push('../../packages/caskade/README.md', '../SECURITY.md', '../CHANGELOG.md')
      for (const page of pages) expect(await caskade(`manual ${page}`), page).toMatch(/^#+ .+\n\n./)
    })

    test.each(['server/dist/bundle', 'backup/bundle'])('has the licence of the AWS SDK in %s', (directory) => {
      const notices = readFileSync(join(packages, '@caskade', directory, 'licenses.md'), 'utf8')
      expect(notices).toMatch(/^- @aws-sdk\/client-s3 [\d.]+ \(Apache-2\.0\)[^~]*~~~~\nApache License/m)
    })
  })
}
