import { Random } from '@caskade/loadgen/random'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { keyOf, runOf, valueFor } from './billion-records.js'

const connections = 16
const pipeline = 16
/** Of each kind: random keys, the last acknowledged writes, and a uniform sample of all of them. */
const sampledMax = 20_000

/** Reads and overwrites uniformly chosen keys, and checks every reply. */
export class CheckedLoad {
  violations = 0
  readonly #keys: number
  readonly #run: number
  readonly #random: Random
  readonly #latest: number[] = []
  readonly #sampled: number[] = []
  #acknowledged = 0

  constructor(keys: number, run: number) {
    this.#keys = keys
    this.#run = run
    this.#random = new Random(run)
  }

  /** Runs for as long as `during` does, which may kill the server. Returns the figures. */
  async run(port: number, reads: number, during: () => Promise<unknown>): Promise<{ n: number; p99Ms: number }> {
    const clients = await Promise.all(Array.from({ length: connections }, () => RespClient.connect(port)))
    const latenciesMs: number[] = []
    let isOver = false
    const loops = clients.map(async (client) => {
      client.socket.setTimeout(60_000, () => {
        this.#violated('no reply within a minute')
        client.close()
      })
      while (!isOver && !client.closed) latenciesMs.push(await this.#exchange(client, reads))
      client.close()
    })
    await during().finally(() => {
      isOver = true
    })
    await Promise.all(loops)
    latenciesMs.sort((a, b) => a - b)
    return { n: pipeline * latenciesMs.length, p99Ms: latenciesMs[Math.floor(0.99 * latenciesMs.length)]! }
  }

  /** Returns the milliseconds that one pipeline took. */
  async #exchange(client: RespClient, reads: number): Promise<number> {
    const numbers = this.#draw(pipeline)
    const commands = numbers.map((number) =>
      this.#random.chance(reads)
        ? `*2\r\n$3\r\nGET\r\n$11\r\n${keyOf(number)}\r\n`
        : `*3\r\n$3\r\nSET\r\n$11\r\n${keyOf(number)}\r\n$8\r\n${valueFor(number, this.#run)}\r\n`,
    )
    const startMs = performance.now()
    client.send(commands.join(''))
    for (const [i, reply] of (await client.values(pipeline, String)).entries()) {
      if (commands[i]!.startsWith('*2')) this.#check(numbers[i]!, reply, 0)
      else if (String(reply) === 'OK') this.#acknowledge(numbers[i]!)
      else this.#violated(`SET ${keyOf(numbers[i]!)} gave ${reply}`)
    }
    return performance.now() - startMs
  }

  /** Reads the samples. Returns their sizes. */
  async verify(port: number): Promise<{ randomKeys: number; overwrites: number }> {
    const random = [0, this.#keys - 1, ...this.#draw(sampledMax - 2)]
    const overwritten = [...new Set([...this.#latest, ...this.#sampled])]
    await Promise.all([this.#read(port, random, 0), this.#read(port, overwritten, this.#run)])
    return { randomKeys: random.length, overwrites: overwritten.length }
  }

  async #read(port: number, numbers: readonly number[], runMin: number): Promise<void> {
    const client = await RespClient.connect(port)
    client.socket.setTimeout(60_000, () => client.close())
    client.send(Buffer.concat(numbers.map((number) => encodeCommand(['GET', keyOf(number)]))))
    const replies = await client.values(numbers.length, String)
    for (const [i, number] of numbers.entries()) this.#check(number, replies[i], runMin)
    client.close()
  }

  #draw(length: number): number[] {
    return Array.from({ length }, () => this.#random.below(this.#keys))
  }

  #acknowledge(number: number): void {
    const count = this.#acknowledged++
    this.#latest[count % sampledMax] = number
    // Reservoir sampling.
    const index = count < sampledMax ? count : this.#random.below(count + 1)
    if (index < sampledMax) this.#sampled[index] = number
  }

  #check(number: number, reply: unknown, runMin: number): void {
    const run = runOf(number, reply) ?? -1
    if (run < runMin || run > this.#run) this.#violated(`GET ${keyOf(number)} gave ${reply}`)
  }

  #violated(what: string): void {
    if (this.violations++ < 10) console.error(what)
  }
}
