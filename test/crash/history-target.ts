import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { SeededRandom } from '@caskade/engine/testing'
import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import type { CrashTarget } from './crash-target.js'
import { serverTarget } from './server-target.js'

/** A reader of the change stream that outlives the processes of the server. */
class Reader {
  /** The id of each change so far, and a hash of its fields. */
  readonly #seen: [id: string, hash: string][] = []
  readonly copy = new Map<string, string>()
  hasReset = false

  /** Goes back to a random cursor. Then it reads until the connection ends, or without `blocks` until nothing follows. */
  async read(client: RespClient, random: SeededRandom, blocks: boolean): Promise<void> {
    const seen = this.#seen
    for (let at = Math.max(0, seen.length - random.pick([0, 1, 10, 1000])); ;) {
      const since = seen[at - 1]?.[0] ?? '0'
      const reply = await client.call('XREAD', ...(blocks ? ['BLOCK', '0'] : []), 'STREAMS', '__changes__:', since)
      if (reply === '' && blocks) return
      if (!reply.startsWith('*')) throw new Error(`XREAD after ${since} was answered ${JSON.stringify(reply)}`)
      if (reply === '*-1\r\n') {
        if (at < seen.length) throw new Error(`the change ${seen[at]![0]} was read, but is gone`)
        return
      }
      for (const words = stringsIn(reply).slice(1).reverse() as string[]; words.length > 0; at++) {
        const id = words.pop()!
        const fields: Record<string, string> = {}
        while (fields.last === undefined) fields[words.pop()!] = words.pop()!
        const hash = createHash('sha1').update(JSON.stringify(fields)).digest('base64')
        if (at === seen.length) this.#apply(id, hash, fields)
        else if (`${seen[at]}` !== `${id},${hash}`)
          throw new Error(`the change ${seen[at]![0]} was read, but now ${id} differs`)
      }
    }
  }

  #apply(id: string, hash: string, { type, key, value }: Record<string, string>): void {
    this.#seen.push([id, hash])
    if (type === 'put') this.copy.set(key!, value!)
    else if (type === 'del') this.copy.delete(key!)
    else this.hasReset = true
  }
}

/** A server with history. Its reader is cut off by each kill, and after each start it must arrive at the records. */
export function historyTarget(): CrashTarget {
  let reader = new Reader()
  return {
    killDuringStart: serverTarget.killDuringStart,
    async start(directory, plan) {
      const server = await serverTarget.start(directory, plan)
      const random = new SeededRandom(plan.seed)
      const client = await RespClient.connect(server.respPort)
      if ((await client.call('CASKADE.HISTORY', 'STATUS')).includes('"isOn":false')) {
        reader = new Reader()
        await client.call('CASKADE.HISTORY', 'ON')
      }
      return {
        kill: () => server.kill(),
        close: () => server.close(),
        async readAll() {
          const records = await server.readAll()
          await reader.read(client, random, false)
          // Without that directory, a store cannot tell a kill from a power cut.
          if (reader.hasReset && existsSync('/dev/shm')) throw new Error('the history has a reset after a kill')
          const wrong = [...records.keys(), ...reader.copy.keys()].find(
            (key) => records.get(key) !== reader.copy.get(key),
          )
          if (wrong !== undefined) throw new Error(`applying the history does not give the record of ${wrong}`)
          return records
        },
        async write(writers, plan) {
          const reading = reader.read(client, random, true).then(
            () => [],
            (error: Error) => [error.message],
          )
          return [...(await server.write(writers, plan)), ...(await reading)]
        },
      }
    },
  }
}
