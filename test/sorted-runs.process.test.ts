import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { ServerProcess } from '@caskade/server/processes'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from './support/temporary-directory.js'

const keyCount = 12_000
const batchKeys = 200

/** Levels 1 to 5 hold the runs. */
async function runsOf({ httpPort }: ServerProcess): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
  return metrics.match(/^caskade_store_lsm_level[1-5]_tables\S* [1-9]/gm)?.length ?? 0
}

async function pipelined(client: RespClient, commands: string[][]): Promise<string[]> {
  client.send(Buffer.concat(commands.map(encodeCommand)))
  return client.replies(commands.length)
}

test('a server with a small memtable reaches sorted runs, and has all records after each kill -9', async () => {
  using directory = new TemporaryDirectory()
  const random = new SeededRandom(1)
  const model = new Map<string, string>()
  const batches = Array.from({ length: keyCount / batchKeys }, (_, batch) =>
    Array.from({ length: batchKeys }, (_, i) => `key${((batch * batchKeys + i) * 7919) % keyCount}`),
  )
  /** Padding compresses, so overwrites fill memtables but leave runs that are small beside the last level. */
  const write = (key: string, randomBytes: number): string[] => {
    if (model.delete(key) && random.chance(0.1)) return ['DEL', key]
    const value = createHash('shake256', { outputLength: randomBytes }).update(`${random.next()}`).digest('base64')
    model.set(key, value.padEnd(800, '.'))
    return ['SET', key, model.get(key)!]
  }
  const verify = async (client: RespClient) => {
    for (const keys of batches) {
      const values = keys.map((key) => model.get(key))
      const reply = await client.call('MGET', ...keys)
      assert.deepEqual(
        stringsIn(reply).map((value) => value ?? undefined),
        values,
      )
      const singles = await pipelined(
        client,
        keys.map((key) => ['GET', key]),
      )
      assert.equal(`*${keys.length}\r\n${singles.join('')}`, reply)
    }
  }

  for (let round = 0; round < 3; round++) {
    const server = await ServerProcess.start({ directory: directory.path, args: ['--memtable-bytes', `${1 << 20}`] })
    try {
      const client = await RespClient.connect(server.respPort)
      if (round > 0) await verify(client)
      else
        for (const keys of batches)
          await pipelined(
            client,
            keys.map((key) => write(key, 600)),
          )
      for (let written = 0; round < 2 && (written < 25 || (await runsOf(server)) < 2); written++) {
        expect(written, 'batches without reaching two runs').toBeLessThan(1000)
        await pipelined(
          client,
          random.pick(batches).map((key) => write(key, 60)),
        )
      }
      client.close()
    } finally {
      await server.signal('SIGKILL')
    }
  }
}, 120_000)
