import type { SeededRandom } from '@caskade/engine/testing'
import type { KeyPipeline, Router, SimulatedServer } from '@caskade/server/simulated'
import type { Found, Ports, RecordWrite } from '../../key-order/calls.js'
import type { World } from '../world/world.js'
import { requester } from './condition-load.js'

type Operation = Parameters<Router['write']>[0]

function operationOf({ key, value, ttlMs, condition }: RecordWrite): Operation {
  const conditions: Operation['conditions'] =
    condition === undefined
      ? []
      : [condition === 'exists' ? { kind: 'exists' } : { kind: 'equals', versions: [condition] }]
  const bytes = { key: Buffer.from(key), value: Buffer.from(value ?? '') }
  return { type: value === null ? 'delete' : 'put', ...bytes, tag: 0, expiresAt: 0, ttlMs, conditions }
}

/** Sends the requests of `test/key-order` to simulated nodes. HTTP requests enter at the router. */
export class SimulatedPorts implements Ports {
  readonly #world: World
  readonly #random: SeededRandom

  constructor(world: World, random: SeededRandom) {
    this.#world = world
    this.#random = random
  }

  redis(commands: readonly (readonly string[])[]): Promise<(string | undefined)[]> {
    const server = this.#server()
    const pipeline: KeyPipeline = {}
    const send = (words: readonly string[]) =>
      new Promise<string | undefined>((resolve) => server.call(words, resolve, pipeline))
    return Promise.all(commands.map(send))
  }

  exec(commands: readonly (readonly string[])[]): Promise<string> {
    return this.#use((server) => server.exec(commands)).then(
      (replies) => `*${replies!.length}\r\n${Buffer.concat(replies!).toString('latin1')}`,
      // With this code, the leader has rolled the commands back, and the message is its reply.
      ({ code, message }) => (code === 'CASKADE_TOO_LARGE' ? `-${message}` : `-${code} ${message}`),
    )
  }

  async read(names: readonly string[], isBatch: boolean): Promise<(Found | null)[]> {
    const keys = names.map((name) => Buffer.from(name))
    const entries = await this.#use(async ({ router }) =>
      isBatch ? router.readMany(keys, {}, requester, false) : [await router.read(keys[0]!, {}, requester)],
    )
    return entries.map((entry) =>
      entry === undefined ? null : { value: Buffer.from(entry.value).toString('latin1'), version: entry.version },
    )
  }

  write(writes: readonly RecordWrite[], isBatch: boolean): Promise<boolean> {
    const operations = writes.map(operationOf)
    return this.#use<unknown>(({ router }) =>
      isBatch ? router.writePerPartition(operations, {}, requester) : router.write(operations[0]!, {}, requester),
    ).then(
      () => true,
      (error) => (error.code === 'CASKADE_CONDITION_FAILED' ? false : Promise.reject(error)),
    )
  }

  /** Returns the server of a running node. Clients seldom choose one that has stalled. */
  #server(): SimulatedServer {
    const mayBePaused = this.#random.chance(0.05)
    const serving = this.#world.nodes.filter(
      ({ process, isPaused }) => process?.server?.router.localMember?.buckets && (mayBePaused || !isPaused),
    )
    return this.#random.pick(serving).process!.server!
  }

  #use<T>(call: (server: SimulatedServer) => Promise<T>): Promise<T> {
    const server = this.#server()
    return new Promise((resolve, reject) =>
      server.use(
        async () => ({ result: await call(server) }),
        (done, error) => (done ? resolve(done.result) : reject(error ?? { code: 'CASKADE_UNCERTAIN' })),
      ),
    )
  }
}
