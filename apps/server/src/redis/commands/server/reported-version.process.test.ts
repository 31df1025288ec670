import { SeededRandom } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { redisClient } from '../../../testing/redis-client.js'
import { hasReference, startReference } from '../../../testing/reference-redis.js'
import { deployments } from '../../../testing/test-node.js'
import { doubleText } from '../../double-text.js'

/* Tests the features added in Redis 7.2 that the randomised differential tests against Redis do not cover. */

async function reference(): Promise<{ resp: { port: number } }> {
  const resp = await startReference()
  onTestFinished(() => resp.stop())
  return { resp }
}

test.skipIf(!hasReference)('doubles have the notation of Redis', async () => {
  const { all } = await redisClient(await reference())
  const random = new SeededRandom(1)
  const numbers = [2 ** 53, 2 ** 62, 2 ** 63, 5e-324, Number.MAX_VALUE, 0.001, 9999.1234567, 10_000.1234567]
  while (numbers.length < 5000)
    numbers.push(Number(`${(random.next() - 0.5).toPrecision(1 + random.below(15))}e${random.below(45) - 15}`))
  const texts = await all(...numbers.map((number, i) => `ZINCRBY z ${number} ${i}`))
  expect(numbers.map((number) => Number(doubleText(number)))).toEqual(numbers)
  // Redis does not always print the shortest form of a double.
  const others = texts.filter((text, i) => text !== doubleText(numbers[i]!))
  expect(others.filter((text) => !/[1-9]\d{15}/.test(text.replace('.', '')))).toEqual([])
  expect(others.length).toBeLessThan(numbers.length / 100)
})

describe.skipIf(!hasReference).each(deployments)('as in Redis 7.2, $where', ({ testNode }) => {
  async function expectSame(run: (server: { resp: { port: number } }) => Promise<string[]>): Promise<void> {
    const { node } = await testNode({ clusterSecret: { secrets: ['users need a secret'] } })
    expect(await run(node)).toEqual(await run(await reference()))
  }

  test('version, clients, rights and their errors', () =>
    expectSame(async (server) => {
      const { all } = await redisClient(server)
      const replies = await all(
        ...['EVAL return(math.floor(redis.REDIS_VERSION_NUM/256)) 0', 'MODULE LIST', 'MODULE LIST x'],
        ...['CLIENT NO-TOUCH ON', 'CLIENT SETINFO LIB-NAME shop', 'CLIENT INFO', 'RESET', 'CLIENT INFO'],
        ...['CLIENT SETINFO LIB-VER a\nb', 'CLIENT SETINFO x y', 'HELLO 3 SETNAME x junk', 'CLIENT GETNAME'],
        ...['2 0 0', 'x 0 0', '0 -1 0', '0 x 0', '0 0 -1', '0 0 9223372036854775807'].map((rest) => `WAITAOF ${rest}`),
        ...['XREAD BLOCK 9223372036854775807 STREAMS a 0', 'BLPOP a 0x7FFFFFFFFFFFFF', 'COMMAND GETKEYS GET'],
        ...['ACL SETUSER ada on nopass ~a +@all -set', 'ACL DRYRUN ada GET b', 'AUTH ada any'],
        ...['SET a 1', 'GET b', 'PUBLISH b 1', 'SET a 2', 'ACL LOG'],
      )
      return replies.map((reply) => reply.replace(/(?<!flags|cmd|lib-name)=\S*|(?<=age-seconds )\S+|\d{13}/g, ''))
    }))

  test('blocking commands answer at once in scripts; a waiting consumer hears why its stream is gone', () =>
    expectSame(async (server) => {
      const [{ all, last }, reader] = [await redisClient(server), await redisClient(server)]
      const pops = ['BLPOP a', 'BRPOP a', 'BLMOVE a b LEFT LEFT', 'BRPOPLPUSH a b', 'BZPOPMIN z', 'BZPOPMAX z']
      const scripts = pops.map((pop) => `EVAL return(redis.call(unpack(ARGV))) 1 a ${pop} 0`)
      const replies = await all(...scripts, 'RPUSH a 1 2 3 4', 'ZADD z 0.1 m 0.2 n', ...scripts)
      replies.push(await last("EVAL return(type(redis.call('wait',5,0))) 0"))
      for (const end of ['DEL s', 'XGROUP DESTROY s g', 'SET s 1']) {
        await last('XGROUP CREATE s g $ MKSTREAM')
        const reply = reader.last('XREADGROUP GROUP g c BLOCK 0 STREAMS s >')
        await expect.poll(() => last('INFO clients')).toContain('blocked_clients:1')
        replies.push(...(await all('XGROUP DELCONSUMER s g c', 'XINFO CONSUMERS s g', end)), await reply)
      }
      return replies
    }))
})
