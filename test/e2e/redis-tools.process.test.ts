import { execFile, spawnSync } from 'node:child_process'
import { promisify } from 'node:util'
import { rounds } from '@caskade/engine/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type TestedNode, testedNodes } from '../support/tested-nodes.js'

const run = promisify(execFile)
const installed = spawnSync('redis-benchmark', ['--version']).status === 0

// Debian's package redis-tools. These tests are skipped where it is not installed.
describe.skipIf(!installed).each(testedNodes)('redis-tools $where', ({ start }) => {
  let server: TestedNode

  beforeAll(async () => {
    server = await start()
  })

  afterAll(async () => {
    await server.close()
  })

  const cli = async (...args: string[]) => {
    const { stdout } = await run('redis-cli', ['-p', String(server.respPort), ...args])
    return stdout.trimEnd()
  }
  const benchmark = async (...args: string[]) => {
    const { stdout, stderr } = await run('redis-benchmark', ['-p', String(server.respPort), ...args])
    return stdout + stderr
  }

  test('redis-benchmark runs its tests of strings', async () => {
    const count = String(rounds(20_000, 1000))
    const report = await benchmark('-n', count, '-t', 'ping,set,get,incr,mset')
    for (const name of ['PING_INLINE', 'PING_MBULK', 'SET', 'GET', 'INCR', 'MSET (10 keys)'])
      expect(report).toContain(`====== ${name} ======`)
    expect(report).not.toMatch(/error/i)
    expect(await cli('get', 'counter:__rand_int__')).toBe(count)
  })

  test.each([16, 64])('redis-benchmark with a pipeline of %i', async (depth) => {
    const load = [
      '-n',
      String(rounds(100_000, 12_800)),
      '-r',
      '10000',
      '-d',
      '100',
      '-P',
      String(depth),
      '-t',
      'set,get',
      '--csv',
    ]
    const report = await benchmark(...load)
    expect(report).toMatch(/"SET","[\d.]+"/)
    expect(report).toMatch(/"GET","[\d.]+"/)
    expect(report).not.toMatch(/error/i)
  })

  test('redis-cli runs commands, also with RESP3, and scans keys', async () => {
    expect(await cli('set', 'a key', 'a value')).toBe('OK')
    expect(await cli('get', 'a key')).toBe('a value')
    expect(await cli('-3', 'get', 'missing')).toBe('')
    expect(await cli('--raw', 'echo', 'é')).toBe('é')
    expect(await cli('nonsense')).toContain("ERR unknown command 'nonsense'")
    const keys = (await cli('--scan', '--pattern', 'key:*')).split('\n')
    expect(new Set(keys).size).toBe(keys.length)
    expect(keys.length).toBeGreaterThan(5000)
    expect(Number(await cli('dbsize'))).toBeGreaterThan(keys.length)
    expect(await cli('info', 'server')).toContain('redis_version:')
  })

  test('redis-cli --pipe loads a file of commands', async () => {
    const commands = Array.from({ length: 5000 }, (_, i) => `SET piped:${i} ${i}\r\n`).join('')
    const piping = run('redis-cli', ['-p', String(server.respPort), '--pipe'])
    piping.child.stdin!.end(commands)
    const { stdout } = await piping
    expect(stdout).toContain('errors: 0, replies: 5000')
    expect(await cli('get', 'piped:4999')).toBe('4999')
  })
})
