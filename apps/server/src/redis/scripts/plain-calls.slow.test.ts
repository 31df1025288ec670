import { expect, onTestFinished, test, vi } from 'vitest'
import { emptyCluster } from '../../testing/nested-buckets.js'
import { ScriptSession } from '../sessions/script-session.js'
import { KeySampler } from './key-sampler.js'

const call = (words: string, name = 'EVAL'): string => `${name} return(redis.pcall(unpack(ARGV))) 1 {a}s ${words}`

/** Each case has a command, its reply, and whether it needs the general checks. */
const cases: [command: string, reply: RegExp, isChecked: boolean][] = [
  [call('SET {a}s 1'), /^\+OK/, false],
  [call('EXISTS {a}s'), /^:1/, false],
  [call('GET {a}s', 'EVAL_RO'), /^1/, false],
  [call('SET {a}s 2', 'EVAL_RO'), /not allowed from read-only scripts/, false],
  [call('GET'), /Wrong number of args/, false],
  [call('WATCH {a}s'), /not allowed from script/, false],
  [call('EXISTS {a}s {a}t'), /^:1/, true],
  [call('MOVE {a}none 1'), /^:0/, true],
  [call('SET \0caskade\0{a} 1'), /invalid key/, true],
  [call('SET lww:{a} 1'), /^-WRONGBUCKET/, true],
  [call('MSET {a}s 1 lww:{a} 1'), /^-WRONGBUCKET/, true],
  ["EVAL return(redis.call('set',KEYS[1],('x'):rep(70001))) 1 {a}s", /at most 70000 bytes/, true],
  ["EVAL return(redis.call('get','{a}s')) 1 lww:{a}", /^-WRONGBUCKET/, true],
  ["EVAL return(redis.call('incr','{b}')) 1 {a}s", /^:1/, true],
  ['AUTH some x', /^\+OK/, false],
  [call('SET {a}t 1'), /^-NOPERM/, true],
]

test('only a call with one valid, strong key of the partition skips the general checks', async () => {
  const clusterSecret = { secrets: ['a secret that only the nodes know'] }
  const { redis, http } = await emptyCluster({ config: { valueBytesMax: 70_000, clusterSecret } })
  expect((await http.create('lww:')).status).toBe(200)
  expect(await redis.last('ACL SETUSER some on nopass ~{a}s +@all')).toBe('+OK')
  // A sampled run makes all checks.
  vi.spyOn(KeySampler.prototype, 'begin').mockImplementation(() => {})
  const checks = vi.spyOn(ScriptSession.prototype, 'refusal')
  onTestFinished(() => void vi.restoreAllMocks())
  for (const [command, reply, isChecked] of cases) {
    checks.mockClear()
    expect([command, await redis.last(command), checks.mock.calls.length > 0]).toEqual([
      command,
      expect.stringMatching(reply),
      isChecked,
    ])
  }
})
