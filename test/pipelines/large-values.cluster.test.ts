import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { connect } from 'node:net'
import { beyondCi } from '@caskade/engine/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { nodeIndexes, ThreeNodes } from './three-nodes.js'

/*
 * Fifty clients send calls with the largest values to one of three nodes of 512 MiB. The kernel can take back the pages of
 * files, so a node would be killed once its other memory reaches the limit.
 */

const [limitMiB, clients, keyCount] = [512, 50, 10]
const [timeout, patience] = [400_000, { timeout: 120_000, interval: 200 }]
/** On a busy machine, a write may also time out. */
const expected =
  /: (ok$|-(TRYAGAIN|UNCERTAIN) |-(ERR|EXECABORT) .*\d (bytes|MiB|ms)\b|.*"CASKADE_(OVERLOADED|UNAVAILABLE|UNCERTAIN|TOO_LARGE)")/
const keys = Array.from({ length: keyCount }, (_, i) => `doc:${i}`)

type Argument = string | number | Buffer
type Port = { resp: number; http: number }
/** Resolves to `ok`, or to the text of a refusal. */
type Call = (ports: Port, client: number) => Promise<string>

/** Sends the commands, and reads their replies without keeping them. The first error is the result. */
const redis =
  (commandsOf: (client: number) => Argument[][]): Call =>
  ({ resp }, client) =>
    new Promise((resolve) => {
      const socket = connect(resp, '127.0.0.1')
      const commands = commandsOf(client)
      let [left, skipped, line, refusal] = [commands.length, 0, '', '']
      socket.on('data', (chunk: Buffer) => {
        for (let at = 0; at < chunk.length;) {
          const end = skipped > 0 ? Math.min(chunk.length, at + skipped) : chunk.indexOf(10, at) + 1 || chunk.length
          if (skipped > 0) skipped -= end - at
          else line += chunk.toString('latin1', at, end)
          at = end
          if (!line.endsWith('\n')) continue
          const count = Number.parseInt(line.slice(1), 10)
          if (line[0] === '-') refusal ||= line.trim()
          if (line[0] === '$' && count >= 0) skipped = count + 2
          left += line[0] === '*' && count > 0 ? count - 1 : -1
          line = ''
        }
        if (left === 0 && skipped === 0) socket.destroy()
      })
      socket.on('error', () => {})
      socket.on('close', () => resolve(refusal || (left === 0 && skipped === 0 ? 'ok' : 'disconnected')))
      for (const command of commands) {
        socket.write(`*${command.length}\r\n`)
        for (const each of command.map((each) => (Buffer.isBuffer(each) ? each : Buffer.from(`${each}`))))
          for (const part of [`$${each.length}\r\n`, each, '\r\n']) socket.write(part)
      }
    })

const http =
  (
    method: string,
    pathOf: (client: number) => string,
    parts: (string | Buffer)[] = [],
    type = 'application/json',
  ): Call =>
  ({ http: port }, client) =>
    new Promise((resolve) => {
      const length = parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0)
      const headers = length === 0 ? { accept: type } : { 'content-type': type, 'content-length': length }
      const sent = request({ port, method, path: `/api/v1/${pathOf(client)}`, headers, agent: false }, (response) => {
        const isOk = response.statusCode! < 300
        let text = ''
        response.on('data', (chunk: Buffer) => (text += isOk ? '' : chunk))
        response.on('error', () => resolve('disconnected'))
        response.on('end', () => resolve(isOk ? 'ok' : text))
      })
      sent.on('error', () => resolve('disconnected'))
      for (const part of parts) sent.write(part)
      sent.end()
    })

describe.skipIf(process.platform !== 'linux').each([
  ['strong', 8 << 20],
  ['multi-master', 4 << 20],
])('%s keys', (kind, valueBytes) => {
  const text = randomBytes(valueBytes)
    .toString('base64url')
    .slice(0, valueBytes - '{"owner":1,"text":""}'.length)
  const value = Buffer.from(`{"owner":1,"text":"${text}"}`)
  const own = (client: number): string => keys[client % keyCount]!
  const one = (...command: (Argument | typeof own)[]): Call =>
    redis((client) => [command.map((each) => (typeof each === 'function' ? each(client) : each))])
  const ownPath = (client: number): string => `kv/${own(client)}`
  const operations = (type: string): (string | Buffer)[] => [
    `{"operations":[{"type":"${type}","key":"doc:0","value":`,
    value,
    '}]}',
  ]
  const calls: Record<string, Call> = {
    GET: one('GET', own),
    'a pipeline of GETs': redis(() => keys.slice(0, 6).map((key) => ['GET', key])),
    'MGET within its limit': one('MGET', 'doc:0', 'doc:1'),
    EXISTS: one('EXISTS', ...keys),
    DUMP: one('DUMP', own),
    EXPIRE: one('EXPIRE', own, 100_000),
    'a script that reads': one('EVAL', "return redis.call('get', KEYS[1])", 1, own),
    MULTI: redis((client) => [['MULTI'], ['GET', own(client)], ['SET', own(client), value], ['EXEC']]),
    SET: one('SET', own, value),
    GETSET: one('GETSET', own, value),
    MSET: one('MSET', own, value, 'small', 1),
    ...(kind === 'strong' && { RPUSH: one('RPUSH', 'list', value), LRANGE: one('LRANGE', 'list', 0, 3) }),
    PUBLISH: one('PUBLISH', 'news', value),
    'CASKADE.READ': one('CASKADE.READ', own, '', ''),
    'an HTTP read': http('GET', ownPath),
    'a raw HTTP read': http('GET', ownPath, [], 'application/octet-stream'),
    'an HTTP write': http('PUT', ownPath, ['{"value":', value, '}']),
    'MGET of all keys': one('MGET', ...keys),
    'MGET of most keys': one('MGET', ...keys.slice(0, 6)),
    ...(kind === 'strong' && { 'CASKADE.READ of all keys': one('CASKADE.READ', ...keys, '', '') }),
    'a batch read': http('POST', () => 'kv/batch', [JSON.stringify({ keys: keys.slice(0, 6) })]),
    'a batch read of all keys': http('POST', () => 'kv/batch', [JSON.stringify({ keys })]),
    'a batch write': http('POST', () => `kv/batch/write?atomic=${kind === 'strong'}`, operations('put')),
    ...(kind === 'strong' && { 'a transaction': http('POST', () => 'transactions', operations('put')) }),
    'a listing': http('GET', () => 'kv?prefix=doc:&values=true'),
    'a query': http('GET', () => 'indexes/by-owner/records?eq=1'),
    DEL: redis((client) => [
      ['SET', `gone:${client}`, value],
      ['DEL', `gone:${client}`, 'small'],
    ]),
  }

  // The long timeout lets calls pile up that would otherwise fail early.
  const flags = ['--memory-limit-bytes', `${limitMiB}MiB`, '--partitions', '8', '--request-timeout-ms', '20000']
  const nodes = new ThreeNodes(['--default-bucket', kind, ...flags])
  const ports = (): Port => ({ resp: nodes.at(0).server.respPort, http: nodes.at(0).server.httpPort })
  const memoryMiB = (index: number): number => {
    const status = readFileSync(`/proc/${nodes.at(index).server.child.pid}/status`, 'latin1')
    return Math.round(Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024)
  }
  const untilOk = (call: Call) => vi.waitFor(async () => expect(await call(ports(), 0)).toBe('ok'), patience)

  beforeAll(async () => {
    for (const index of nodeIndexes) await nodes.start(index)
    await vi.waitFor(async () => expect(await nodes.status(0)).toMatchObject({ withFewerCopies: 0 }), patience)
    await untilOk(http('PUT', () => 'indexes/by-owner', ['{"prefix":"doc:","paths":["owner"]}']))
    for (const key of keys) await untilOk(one('SET', key, value))
  }, timeout)
  afterAll(() => nodes[Symbol.asyncDispose]())

  /** Sends one call from each client at once. Each must succeed, or end with an error that says why. */
  async function burst(names: readonly string[]): Promise<string[]> {
    let peakMiB = 0
    const timer = setInterval(() => (peakMiB = Math.max(peakMiB, ...nodeIndexes.map(memoryMiB))), 5)
    onTestFinished(() => clearInterval(timer))
    const send = async (client: number): Promise<string> => {
      const name = names[client % names.length]!
      return `${name}: ${await calls[name]!(ports(), client)}`
    }
    const outcomes = await Promise.all(Array.from({ length: clients }, (_, client) => send(client)))
    expect(outcomes.filter((outcome) => !expected.test(outcome))).toEqual([])
    await untilOk(one('GET', 'doc:0'))
    expect(peakMiB).toBeLessThan(limitMiB)
    expect(nodes.problems()).toEqual([])
    return outcomes
  }

  test('all kinds of call at once stay within the memory', { timeout }, async () => {
    expect(await burst(Object.keys(calls))).toContainEqual(expect.stringMatching(/: ok$/))
  })

  if (beyondCi('large-values.cluster.test.ts: all kinds of call at once'))
    test.for(Object.keys(calls))(
      '%s from every client stays within the memory',
      { timeout },
      async (name) => void (await burst([name])),
    )
})
