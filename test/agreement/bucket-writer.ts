import type { SeededRandom } from '@caskade/engine/testing'
import type { TestClusterNode } from '@caskade/server/testing'
import { hourMs } from './model.js'

export const bucketRules = ['lww', 'siblings'] as const
/** Each bucket has its rule and a colon as its prefix. */
const bucketKeys: readonly string[] = bucketRules.flatMap((rule) =>
  Array.from({ length: 12 }, (_, i) => `${rule}:${i}`),
)

/** Refusals and conflicts, which faults and the other writers cause. */
const passingStatuses = [404, 409, 412, 503]

const urlOfKey = ({ url }: TestClusterNode, key: string, level: string): string =>
  `${url}/api/v1/kv/${key}?consistency=${level}`

/** Writes the keys of the multi-master buckets over HTTP. All writers share the keys, so their writes conflict. */
export class BucketWriter {
  readonly #number: number
  readonly #random: SeededRandom
  /** From the last response for each key. */
  readonly #known = new Map<string, { context?: string; version?: number }>()
  #writes = 0

  constructor(number: number, random: SeededRandom) {
    this.#number = number
    this.#random = random
  }

  /** Sends one write, and resolves to its description and its outcome. */
  async write(
    node: TestClusterNode,
    levels: readonly string[],
  ): Promise<[kind: string, text: string, isDone: boolean]> {
    const random = this.#random
    const [key, level] = [random.pick(bucketKeys), random.pick(levels)]
    const { context, version } = this.#known.get(key) ?? {}
    const text = `${this.#number}.${this.#writes++}`
    const put = {
      ...random.pick([{ value: text }, { value: { text } }, { value: btoa(text), encoding: 'base64' }]),
      ...(random.chance(0.2) && { expiresAt: (Math.floor(Date.now() / hourMs) + random.between(1, 3)) * hourMs }),
    }
    const [kind, body] = random.pick<[string, object]>([
      ['put', put],
      ['put with context', { ...put, context }],
      ['put with context', { ...put, context }],
      ['conditional put', version ? put : { ...put, condition: 'ifNotExists' }],
      ['deletion', {}],
      ['deletion with context', { context }],
    ])
    const condition = kind === 'conditional put' && version ? { 'if-match': `"${version}"` } : undefined
    const headers = { 'content-type': 'application/json', ...condition }
    const request = { method: 'value' in body ? 'PUT' : 'DELETE', headers, body: JSON.stringify(body) }
    const description = `${request.method} ${key} at node ${node.number}, ${level}: ${request.body}`
    const response = await fetch(urlOfKey(node, key, level), request).catch(() => undefined)
    const answer = await response?.text().catch(() => undefined)
    if (response === undefined || answer === undefined) return [kind, description, false]
    const isExpected = response.ok || passingStatuses.includes(response.status) || answer.includes('CASKADE_UNCERTAIN')
    if (!isExpected) throw new Error(`${description}: ${answer}`)
    this.#known.set(key, response.ok ? JSON.parse(answer) : {})
    return [kind, `${description}: ${answer}`, response.ok]
  }
}
