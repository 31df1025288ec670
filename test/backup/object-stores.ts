import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { listBackup, type S3Options } from '@caskade/backup'
import { freePorts } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

export const credentials = { accessKeyId: 'test-user', secretAccessKey: 'test-password' }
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

/** Declares tests for which this store runs. It has the bucket `backups`. */
export function withStore(command: 'minio' | 'rclone', tests: (s3: S3Options) => void): void {
  const { args, env } = stores.find((store) => store.command === command)!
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

    tests(s3)
  })
}

/** An error of S3, or a connection that breaks before or within the answer. */
export type Fault = readonly [status: number, code: string] | 'broken' | 'cut' | undefined

/** Passes requests on, unless they have a fault. Resolves to its endpoint. */
export async function relayTo(
  endpoint: string,
  faultOf: (asked: IncomingMessage, answer: ServerResponse) => Fault,
): Promise<string> {
  const relay = createServer((asked, answer) => {
    const fault = faultOf(asked, answer)
    if (typeof fault === 'object')
      asked.resume().on('end', () => answer.writeHead(fault[0]).end(`<Error><Code>${fault[1]}</Code></Error>`))
    else if (fault === 'broken') asked.socket.destroy()
    else {
      const passed = request(endpoint + asked.url, { method: asked.method, headers: asked.headers }, async (found) => {
        const body = Buffer.concat(await found.toArray())
        answer.writeHead(found.statusCode!, found.headers)
        if (fault === 'cut' && body.length > 0) answer.write(body.subarray(0, body.length >> 1), () => answer.destroy())
        else answer.end(body)
      })
      asked.pipe(passed.on('error', () => answer.destroy()))
    }
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void relay.close().closeAllConnections())
  return `http://127.0.0.1:${(relay.address() as AddressInfo).port}`
}
