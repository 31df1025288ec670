import type { SeededRandom } from '@caskade/engine/testing'

export type Words = readonly string[]

/** A command that gives elements to its client, at most `count`. */
export interface Pop {
  readonly words: Words
  readonly count: number
}

/** Each is pushed once. */
export const elementsIn = (text: string): string[] => text.match(/<\d+>/g) ?? []

const group = ['GROUP', 'workers', 'one']

/** Draws the commands of a run. Queues are only pushed and popped. Other collections are also deleted, replaced and moved. */
export class CollectionCommands {
  readonly #random: SeededRandom
  readonly #lists: string[]
  readonly #sorted: string
  readonly #stream: string
  readonly #others: string[]
  /** Such a pop may have no answer although its node lives, which weakens the check for lost elements. */
  readonly #hasPlainPops: boolean
  #elements = 0

  constructor(random: SeededRandom) {
    this.#random = random
    // Some keys share a slot.
    const tags = Array.from({ length: random.pick([1, 3, 6]) }, () => `{${random.below(1000)}}`)
    const key = (name: string) => random.pick(tags) + name
    this.#lists = ['a', 'b', 'c'].map((name) => key(`queue-${name}`))
    this.#sorted = key('sorted-queue')
    this.#stream = key('stream-queue')
    this.#others = Array.from({ length: random.pick([2, 4]) }, (_, i) => key(`other-${i}`))
    this.#hasPlainPops = random.chance(0.3)
  }

  #newElements(count: number): string[] {
    return Array.from({ length: count }, () => `<${++this.#elements}>`)
  }

  #scored(members: readonly string[]): string[] {
    return members.flatMap((member) => [String(this.#random.below(100)), member])
  }

  #side(): string {
    return this.#random.pick(['LEFT', 'RIGHT'])
  }

  /** A transaction is lent only a part of the pages of a queue that has had a long push. */
  push(): Words {
    const random = this.#random
    const elements = () => this.#newElements(random.chance(0.02) ? 400 : random.pick([1, 1, 3, 12]))
    if (random.chance(0.2)) return ['XADD', this.#stream, '*', 'job', ...this.#newElements(1)]
    if (random.chance(0.3)) return ['ZADD', this.#sorted, ...this.#scored(elements())]
    return [random.pick(['LPUSH', 'RPUSH']), random.pick(this.#lists), ...elements()]
  }

  /** The commands of an EXEC whose last one undoes its push, and a write of only the head, which may get the same version. */
  undonePush(): { queue: Words[]; next: Words } {
    const push = this.push()
    return { queue: [push, ['EXPIRE', push[1]!, '99999999999999']], next: ['PEXPIREAT', push[1]!, '8000000000000'] }
  }

  pop(): Pop {
    const random = this.#random
    const [first, second] = random.shuffled(this.#lists) as [string, string]
    const seconds = random.pick(['0.05', '0.5', '3'])
    const count = random.pick([2, 5, 20])
    const many = ['COUNT', String(count)]
    const blocking: Pop[] = [
      { words: [random.pick(['BLPOP', 'BRPOP']), first, second, seconds], count: 1 },
      { words: ['BLMPOP', seconds, '2', first, second, this.#side(), ...many], count },
      { words: ['BLMOVE', first, second, this.#side(), this.#side(), seconds], count: 0 },
      { words: [random.pick(['BZPOPMIN', 'BZPOPMAX']), this.#sorted, seconds], count: 1 },
      { words: ['BZMPOP', seconds, '1', this.#sorted, 'MIN', ...many], count },
      { words: ['XREADGROUP', ...group, ...many, 'BLOCK', '500', 'STREAMS', this.#stream, '>'], count },
    ]
    const plain: Pop[] = [
      { words: ['LMPOP', '2', first, second, this.#side(), ...many], count },
      { words: ['LMOVE', first, second, this.#side(), this.#side()], count: 0 },
      { words: ['ZPOPMIN', this.#sorted], count: 1 },
    ]
    return random.pick(this.#hasPlainPops ? [...blocking, ...plain] : blocking)
  }

  get createGroup(): Words {
    return ['XGROUP', 'CREATE', this.#stream, 'workers', '0', 'MKSTREAM']
  }

  /** After `createGroup`, they take all that is left in the queues. */
  get lastPops(): Words[] {
    return [
      ...this.#lists.map((list) => ['LPOP', list, '1000000']),
      ['ZPOPMIN', this.#sorted, '1000000'],
      ['XREADGROUP', ...group, 'NOACK', 'STREAMS', this.#stream, '>'],
    ]
  }

  /** For sets that no transaction uses, so that their pages stay in the caches. Two of them expire now and then. */
  cached(): Words {
    const random = this.#random
    const number = random.below(12)
    if (number < 2 && random.chance(0.3)) return ['PEXPIRE', `{${number}}cached`, '800', 'NX']
    const members = Array.from({ length: 5 }, () => `${random.below(16)}`.padEnd(40, '.'))
    return [random.pick(['SADD', 'SADD', 'SREM']), `{${number}}cached`, ...members]
  }

  /** Many get WRONGTYPE, because the keys change their types. */
  other(): Words {
    const random = this.#random
    const [key, target] = random.shuffled(this.#others) as [string, string]
    const members = Array.from({ length: random.pick([3, 30, 120]) }, () => `member-${random.below(200)}`)
    const range = [String(random.below(10)), String(random.between(-20, 40))]
    const adds = [
      ['RPUSH', key, ...members],
      ['SADD', key, ...members],
      ['ZADD', key, ...this.#scored(members)],
      ['HSET', key, ...members.flatMap((member) => [member, member.repeat(8)])],
    ]
    const removals = [
      ['LTRIM', key, ...range],
      ['LREM', key, '0', members[0]!],
      ['SREM', key, ...members],
      ['SPOP', key, '20'],
      ['ZREMRANGEBYRANK', key, ...range],
      ['HDEL', key, ...members],
    ]
    const ofKeys = [
      ['DEL', key],
      ['DEL', key, target],
      ['SET', key, 'text', 'PX', '300'],
      ['PEXPIRE', key, String(random.between(1, 1500))],
      ['PERSIST', key],
      ['RENAME', key, target],
      ['COPY', key, target, 'REPLACE'],
      ['ZUNIONSTORE', target, '1', key],
    ]
    return random.pick(random.pick([adds, adds, removals, ofKeys]))
  }
}
