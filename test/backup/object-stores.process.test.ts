import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { backup, listBackup, pruneBackup, restore, type S3Options, verifyBackup } from '@caskade/backup'
import { freePorts } from '@caskade/loadgen/testing'
import { open } from 'caskade'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../temporary-directory.js'
import { restoreKey, scratch, writeKey } from './runner.js'

vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', 'true')
const credentials = { accessKeyId: 'test-user', secretAccessKey: 'test-password' }
const { accessKeyId, secretAccessKey } = credentials

const stores = [
  {
    command: 'minio',
    args: (directory: string, address: string) => ['server', '--quiet', '--address', address, directory],
    env: {
      MINIO_ROOT_USER: accessKeyId,
      MINIO_ROOT_PASSWORD: secretAccessKey,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
    },
  },
  {
    // It lists out of order.
    command: 'rclone',
    args: (directory: string, address: string) => [
      'serve',
      's3',
      '--addr',
      address,
      '--auth-key',
      `${accessKeyId},${secretAccessKey}`,
      directory,
    ],
    env: {},
  },
]

/** Passes requests on, but throttles, fails or cuts every second one. */
async function faultyRelay(endpoint: string): Promise<{ endpoint: string; faults: () => number }> {
  let count = 0
  const relay = createServer((asked, answer) => {
    const fault = count++ % 2 === 0 ? (count >> 1) % 4 : -1
    const error = (status: number, code: string) => answer.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
    if (fault === 0) asked.resume().on('end', () => error(503, 'SlowDown'))
    else if (fault === 1) asked.resume().on('end', () => error(500, 'InternalError'))
    else if (fault === 2) asked.socket.destroy()
    else {
      const passed = request(endpoint + asked.url, { method: asked.method, headers: asked.headers }, async (found) => {
        const body = Buffer.concat(await found.toArray())
        answer.writeHead(found.statusCode!, found.headers)
        if (fault === 3 && body.length > 0) answer.write(body.subarray(0, body.length >> 1), () => answer.destroy())
        else answer.end(body)
      })
      asked.pipe(passed.on('error', () => answer.destroy()))
    }
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void relay.close().closeAllConnections())
  return { endpoint: `http://127.0.0.1:${(relay.address() as AddressInfo).port}`, faults: () => count >> 1 }
}

for (const { command, args, env } of stores)
  describe.skipIf(spawnSync(command, ['--version']).status !== 0)(`with ${command}, if it is installed`, () => {
    const s3: S3Options = { credentials }
    const data = new TemporaryDirectory()
    let stop = async () => {}

    beforeAll(async () => {
      const address = `127.0.0.1:${(await freePorts(1))[0]}`
      s3.endpoint = `http://${address}`
      mkdirSync(`${data.path}/served/backups`, { recursive: true })
      const options = { stdio: 'ignore', env: { PATH: process.env.PATH, HOME: data.path, ...env } } as const
      const server = spawn(command, args(`${data.path}/served`, address), options)
      stop = async () => void (server.kill('SIGKILL') && (await once(server, 'exit')))
      const answer = () => listBackup('s3://backups/none', { s3 }).catch((error) => error.message)
      await vi.waitFor(async () => expect(await answer()).toMatch('there is no backup'), {
        timeout: 50_000,
        interval: 200,
      })
    })
    afterAll(() => stop().then(() => data[Symbol.dispose]()))

    async function backUp(target: string, through: S3Options) {
      const inside = scratch()
      await using db = await open(inside('data'))
      for (const round of [1, 2]) {
        for (let i = 0; i < 30; i++) await db.put(`key:${i}`, `${round}`.repeat(50_000))
        await backup(db, target, { key: writeKey, s3: through, once: true, partBytes: 1 })
      }
      return inside
    }

    test('a backup is pruned, verified and restored through throttling, errors and broken connections', async () => {
      const relay = await faultyRelay(s3.endpoint!)
      const options = { key: restoreKey, s3: { ...s3, endpoint: relay.endpoint } }
      const target = 's3://backups/a path/with+signs'
      const inside = await backUp(target, options.s3)
      expect((await pruneBackup(target, { ...options, keepMs: 0 })).objects).toBeGreaterThan(2)
      expect((await verifyBackup(target, options)).problems).toEqual([])
      expect((await restore(target, inside('restored'), options)).records).toBe(30)
      await using db = await open(inside('restored'))
      expect(await db.get('key:29')).toBe('2'.repeat(50_000))
      expect(relay.faults()).toBeGreaterThan(20)
    })

    test('a listing of more than 1,000 objects is read to its end', async () => {
      const path = 'backups/many'
      const inside = await backUp(`s3://${path}`, s3)
      const before = await listBackup(`s3://${path}`, { s3 })
      // These names come before those of the real pieces.
      const names = Array.from({ length: 1010 }, (_, i) =>
        [i, i + 1].map((time) => `${time}`.padStart(16, '0')).join('-'),
      )
      mkdirSync(inside('old'))
      for (const name of names) writeFileSync(inside(`old/${name}`), 'x')
      const remote = `:s3,provider=Other,endpoint="${s3.endpoint}",access_key_id=${accessKeyId},secret_access_key=${secretAccessKey}`
      const copyArgs = [
        'copy',
        '--transfers',
        '16',
        '--no-traverse',
        '--s3-no-head',
        inside('old'),
        `${remote}:${path}/changes`,
      ]
      const copy = spawn('rclone', copyArgs, {
        env: { PATH: process.env.PATH, HOME: data.path, AWS_EC2_METADATA_DISABLED: 'true' },
        stdio: 'ignore',
      })
      expect(await once(copy, 'exit')).toEqual([0, null])
      expect(await listBackup(`s3://${path}`, { s3 })).toEqual(before)
      expect((await pruneBackup(`s3://${path}`, { s3, keepMs: 1e9 })).objects).toBeGreaterThanOrEqual(names.length)
    })

    test('wrong credentials and a missing bucket are told apart', async () => {
      const wrong = { ...s3, credentials: { accessKeyId, secretAccessKey: 'wrong' } }
      await expect(listBackup('s3://backups/a', { s3: wrong })).rejects.toThrow('refuses these credentials')
      await expect(listBackup('s3://nothing/a', { s3 })).rejects.toThrow('there is no bucket nothing')
    })
  })
