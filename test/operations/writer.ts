import { setTimeout as delay } from 'node:timers/promises'
import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { expect, vi } from 'vitest'
import type { Ports } from './machine.js'
import { pollOptions } from './machines.js'

/** So many writes are under way at a time. */
export const groups = 16

interface Reachable {
  readonly ports: Ports
}

export interface Acknowledged {
  readonly key: string
  /** The keys of a group are in one partition. */
  readonly group: number
  readonly atMs: number
}

/** Writes ever new keys through one node, and notes which writes were acknowledged. */
export class Writer {
  readonly acknowledged: Acknowledged[] = []
  /** All other replies. */
  readonly errors: string[] = []
  readonly #ended: Promise<void>
  #isStopped = false

  /** Ends when the node does. The keys begin with `prefix`. */
  constructor(machine: Reachable, name: string, prefix = '') {
    this.#ended = this.#write(machine, name, prefix)
  }

  async #write({ ports }: Reachable, name: string, prefix: string): Promise<void> {
    const client = await RespClient.connect(ports.resp)
    for (let round = 0; !this.#isStopped && !client.closed; round++) {
      const keys = Array.from({ length: groups }, (_, group) => `${prefix}{${group}}${name}:${round}`)
      client.send(Buffer.concat(keys.map((key) => encodeCommand(['SET', key, key]))))
      for (const [group, reply] of (await client.replies(groups)).entries())
        if (reply === '+OK\r\n') this.acknowledged.push({ key: keys[group]!, group, atMs: performance.now() })
        else this.errors.push(reply)
      await delay(100)
    }
    client.close()
  }

  /** Resolves when so many more writes were acknowledged. */
  async more(count: number): Promise<void> {
    const wanted = this.acknowledged.length + count
    await vi.waitFor(() => expect(this.acknowledged.length).toBeGreaterThanOrEqual(wanted), pollOptions)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#ended
  }

  /** Stops, and reads all acknowledged writes through this node. */
  async lost({ ports }: Reachable): Promise<Acknowledged[]> {
    await this.stop()
    const client = await RespClient.connect(ports.resp)
    const values = await vi.waitFor(async () => {
      client.send(Buffer.concat(this.acknowledged.map(({ key }) => encodeCommand(['GET', key]))))
      const replies = await client.replies(this.acknowledged.length)
      expect(replies.find((reply) => reply.startsWith('-'))).toBeUndefined()
      return stringsIn(replies.join(''))
    }, pollOptions)
    client.close()
    return this.acknowledged.filter(({ key }, i) => values[i] !== key)
  }
}
