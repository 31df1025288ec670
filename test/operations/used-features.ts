import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { expect, vi } from 'vitest'
import { changesUpTo, newestCursor } from '../support/change-stream.js'
import type { Ports } from './machine.js'
import { pollOptions } from './machines.js'

const nestedBuckets = {
  'shop:': { kind: 'multi-master' },
  'shop:likes:': { kind: 'multi-master', r: 1, w: 1 },
  'shop:queue:': { kind: 'strong' },
}
/** Enough keys that each node leads some. */
const counters = Array.from({ length: 12 }, (_, i) => `shop:counter:${i}`)

/** Sends the commands as the user of the features, and returns the last reply. */
const asShop = (ports: Ports, ...commands: string[]): Promise<string> => call(ports, 'AUTH shop secret', ...commands)

async function call({ resp }: Ports, ...commands: string[]): Promise<string> {
  const client = await RespClient.connect(resp)
  let reply = ''
  try {
    for (const command of commands) {
      reply = await client.call(...command.split(' '))
      expect(reply, command).not.toMatch(/^-/m)
    }
  } finally {
    client.close()
  }
  return reply
}

/**
 * History, an index, a user, all collections, eviction settings, and nested buckets with conditional writes and a change
 * stream, in a cluster whose nodes change their release.
 */
export class UsedFeatures {
  readonly #orders: string[] = []
  /** Cursors that nodes have given, each with the number of orders before it. */
  #cursors: [cursor: string, orders: number][] = []

  async switchOn(ports: Ports): Promise<void> {
    await call(ports, 'CONFIG SET maxmemory 1gb maxmemory-policy volatile-lru')
    await call(ports, 'CASKADE.HISTORY ON', 'CASKADE.INDEX CREATE by-number order: number')
    await call(ports, 'ACL SETUSER shop on >secret ~* +@all', 'XGROUP CREATE stream packers $ MKSTREAM')
    for (const [prefix, settings] of Object.entries(nestedBuckets)) {
      const init = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(settings) }
      expect((await fetch(`http://127.0.0.1:${ports.http}/api/v1/buckets/${prefix}`, init)).ok).toBe(true)
    }
    await vi.waitUntil(async () => (await call(ports, 'CASKADE.INDEX LIST')).includes('"isReady":true'), pollOptions)
    this.#cursors = [[await newestCursor(ports.http), 0]]
  }

  /** Writes through each node. Then each must have all writes so far, and go on from the cursors of all others. */
  async use(nodes: readonly Ports[]): Promise<void> {
    for (const ports of nodes) await this.#order(ports)
    const next = this.#cursors.slice(0, 1)
    for (const ports of nodes) {
      await this.#expectRecords(ports)
      next.push([await this.#expectChanges(ports), this.#orders.length])
    }
    this.#cursors = next
  }

  async #order(ports: Ports): Promise<void> {
    const number = this.#orders.length
    const key = `order:${String(number).padStart(3, '0')}`
    const additions = [`RPUSH list ${key}`, `HSET hash ${key} 1`, `SADD set ${key}`, `ZADD zset ${number} ${key}`]
    additions.push(`PFADD visitors ${key}`)
    await asShop(ports, 'MULTI', ...additions, `XADD stream * key ${key}`, `SET ${key} {"number":${number}}`, 'EXEC')
    expect(await asShop(ports, 'XREADGROUP GROUP packers ada STREAMS stream >')).toContain(key)
    this.#orders.push(key)
    await this.#useBuckets(ports, key)
  }

  async #useBuckets(ports: Ports, order: string): Promise<void> {
    const count = `:${this.#orders.length}\r\n`
    const cursor = await newestCursor(ports.http)
    for (const key of counters) {
      expect(await asShop(ports, `INCR ${key}`), key).toBe(count)
      expect(await asShop(ports, `EXPIRE ${key} 86400`), key).toBe(':1\r\n')
    }
    expect(await asShop(ports, `RPUSH shop:queue:orders ${order}`)).toBe(count)
    await asShop(ports, `SET shop:likes:${order} 1`)
    for (const key of [...counters, `shop:likes:${order}`]) {
      const changes = await changesUpTo(ports.http, cursor, key, { multiMaster: true })
      expect(changes.at(-1)).toMatchObject({ type: 'put', key })
    }
  }

  async #expectRecords(ports: Ports): Promise<void> {
    expect(await asShop(ports, 'XINFO CONSUMERS stream packers')).toContain(`pending\r\n:${this.#orders.length}\r\n`)
    expect(await asShop(ports, 'PFCOUNT visitors')).toBe(`:${this.#orders.length}\r\n`)
    expect(stringsIn(await asShop(ports, 'CONFIG GET maxmemory'))).toEqual(['maxmemory', `${2 ** 30}`])
    const listings = ['LRANGE list 0 -1', 'HKEYS hash', 'SMEMBERS set', 'ZRANGE zset 0 -1', 'XRANGE stream - +']
    for (const command of [...listings, 'CASKADE.QUERY by-number']) {
      const found = stringsIn(await asShop(ports, command)).filter((word) => word?.startsWith('order:'))
      expect(found.sort(), command).toEqual(this.#orders)
    }
  }

  /** Returns the cursor of the last order. */
  async #expectChanges({ http }: Ports): Promise<string> {
    let last = ''
    for (const [cursor, before] of this.#cursors) {
      const changes = await changesUpTo(http, cursor, this.#orders.at(-1)!, { multiMaster: false })
      const reported = changes.map(({ key, type }) => key ?? type).filter((each) => /^(order:|reset$)/.test(each))
      expect(reported).toEqual(this.#orders.slice(before))
      last = changes.at(-1)!.cursor
    }
    return last
  }
}
