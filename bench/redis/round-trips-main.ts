import { setTimeout as sleep } from 'node:timers/promises'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { inTurns, median, medianRatio, option, rounded, startBench, sum } from '../runner/index.js'
import { exactCpuUsOf } from './measured-server.js'
import { caskadeSubject, redisSubject, type Subject } from './subjects.js'

const { options, report, progress, save } = startBench('round-trips', {
  nodes: option.counts([1, 3], 'of Caskade, and of Redis with its replicas'),
  rounds: option.count(15, 'of each phase, of which the median counts'),
  coldCalls: option.count(16, 'of each kind in a round directly after the start'),
  warmUp: option.count(6000, 'calls of each kind between the two phases', 0),
  calls: option.count(192, 'of each kind in a warm round'),
})
const { rounds, coldCalls, warmUp, calls } = options

const value = 'v'.repeat(100)
const keyOf = (i: number): string => `key:${i % 500}`
const queueOf = (i: number): string => `queue:${i % 16}`
const emptyQueues = ['low', 'mail', 'bulk']
const waitForReplica = encodeCommand(['WAIT', '1', '0'])

/** Two connections to one server. */
class Clients implements Disposable {
  readonly server: Subject
  readonly #main: RespClient
  readonly #worker: RespClient

  private constructor(server: Subject, main: RespClient, worker: RespClient) {
    this.server = server
    this.#main = main
    this.#worker = worker
  }

  static async connect(server: Subject): Promise<Clients> {
    return new Clients(server, await RespClient.connect(server.port), await RespClient.connect(server.port))
  }

  read(...words: string[]): Promise<string> {
    return this.#main.call(...words)
  }

  /** Redis with replicas gets WAIT in the same packet. */
  async write(...words: string[]): Promise<string> {
    if (!this.server.name.startsWith('redis-')) return this.#main.call(...words)
    this.#main.send(Buffer.concat([encodeCommand(words), waitForReplica]))
    return (await this.#main.replies(2))[0]!
  }

  async pushToWorker(queue: string, awaited: readonly string[]): Promise<string> {
    const popped = this.#worker.call('BRPOP', ...awaited, '5')
    await this.write('LPUSH', queue, value)
    return popped
  }

  [Symbol.dispose](): void {
    this.#main.close()
    this.#worker.close()
  }
}

interface Kind {
  readonly name: string
  readonly text: string
  /** What the reply must contain. */
  readonly expected: string
  call(clients: Clients, i: number): Promise<string>
}

const pushAndPop: Kind = {
  name: 'push-pop',
  text: '`LPUSH` plus `RPOP`',
  expected: value,
  async call(clients, i) {
    await clients.write('LPUSH', queueOf(i), value)
    return clients.write('RPOP', queueOf(i))
  },
}
const blockingKinds: readonly Kind[] = [
  {
    name: 'brpop-first',
    text: 'push to `BRPOP`, first of four keys',
    expected: value,
    call: (clients, i) => clients.pushToWorker(queueOf(i), [queueOf(i), ...emptyQueues]),
  },
  {
    name: 'brpop-last',
    text: 'push to `BRPOP`, last of four keys',
    expected: value,
    call: (clients, i) => clients.pushToWorker(queueOf(i), [...emptyQueues, queueOf(i)]),
  },
]
/** SET comes before GET, which reads its keys. */
const kinds: readonly Kind[] = [
  { name: 'set', text: '`SET`', expected: '+OK', call: (clients, i) => clients.write('SET', keyOf(i), value) },
  { name: 'get', text: '`GET`', expected: value, call: (clients, i) => clients.read('GET', keyOf(i)) },
  pushAndPop,
  ...blockingKinds,
]

interface Round {
  readonly p50Us: number
  /** Of all servers, for a call. */
  readonly cpuUs: number
}

async function round(clients: Clients, kind: Kind, count: number): Promise<Round> {
  const cpuUs = (): number => sum(clients.server.pids.map(exactCpuUsOf))
  const startCpuUs = cpuUs()
  const timesUs: number[] = []
  for (let i = 0; i < count; i++) {
    const startMs = performance.now()
    const reply = await kind.call(clients, i)
    timesUs.push(1000 * (performance.now() - startMs))
    if (!reply.includes(kind.expected)) throw new Error(`${kind.name}: ${clients.server.name} has replied ${reply}`)
  }
  // The kernel updates the CPU time of a running thread only at a tick, which a short round may not reach.
  while (cpuUs() === startCpuUs) await sleep(1)
  return { p50Us: median(timesUs), cpuUs: (cpuUs() - startCpuUs) / count }
}

const latency = ({ p50Us }: Round): number => p50Us
const cpuTime = ({ cpuUs }: Round): number => cpuUs

async function measure(phase: string, redis: Clients, caskade: Clients, count: number): Promise<void> {
  const pairs = kinds.flatMap((kind) => [redis, caskade].map((clients) => ({ kind, clients })))
  const found = await inTurns(pairs, { rounds }, ({ kind, clients }) => round(clients, kind, count))
  const roundsOf = (kind: Kind, clients: Clients): Round[] =>
    found[pairs.findIndex((pair) => pair.kind === kind && pair.clients === clients)]!
  for (const kind of kinds) {
    const [ours, peers] = [roundsOf(kind, caskade), roundsOf(kind, redis)]
    const plain = roundsOf(pushAndPop, caskade)
    report({
      bench: `${kind.name}-${phase}`,
      subject: caskade.server.name,
      bestPeer: redis.server.name,
      call: kind.text,
      phase,
      p50Us: Math.round(median(ours.map(latency))),
      peerP50Us: Math.round(median(peers.map(latency))),
      ratio: rounded(medianRatio(peers, ours, latency), 3),
      cpuUs: Math.round(median(ours.map(cpuTime))),
      peerCpuUs: Math.round(median(peers.map(cpuTime))),
      cpuRatio: rounded(medianRatio(peers, ours, cpuTime), 3),
      ...(blockingKinds.includes(kind) && {
        plainTimes: rounded(medianRatio(ours, plain, latency)),
        plainCpuTimes: rounded(medianRatio(ours, plain, cpuTime)),
      }),
    })
  }
}

for (const count of options.nodes) {
  await using redisServers = await redisSubject(count)
  await using caskadeServers = await caskadeSubject(count)
  using redis = await Clients.connect(redisServers)
  using caskade = await Clients.connect(caskadeServers)
  await measure('cold', redis, caskade, coldCalls)
  progress(`warming up ${caskadeServers.name}`)
  for (let done = 0; done < warmUp; done += calls) for (const kind of kinds) await round(caskade, kind, calls)
  await measure('warm', redis, caskade, calls)
}
save({ rounds, coldCalls, warmUp, calls })
