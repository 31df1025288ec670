import type { SeededRandom } from '@caskade/engine/testing'
import { inAnyForm, randomName, type Step, times, type Words } from './steps.js'

export const collectionTypes = ['hash', 'list', 'set', 'zset', 'stream'] as const
type CollectionType = (typeof collectionTypes)[number]

export interface Shape {
  readonly type: CollectionType
  readonly members: number
  readonly memberBytes: number
}

/** By type: the command, and its words after the key. */
export const fullReads: Record<string, readonly [string, ...string[]]> = {
  string: ['GET'],
  hash: ['HGETALL'],
  list: ['LRANGE', '0', '-1'],
  set: ['SMEMBERS'],
  zset: ['ZRANGE', '0', '-1', 'WITHSCORES'],
  stream: ['XRANGE', '-', '+'],
}

/**
 * Commands are separated by two blanks. $key is the collection, $other a smaller one with some of its members, and $target takes
 * results. $some are 200 members from all over it, $one is one, and $rank any number up to its size.
 */
const forms: Record<CollectionType, Record<'reads' | 'stores' | 'changes' | 'trims', string>> = {
  hash: {
    reads: 'HKEYS $key  HVALS $key  HMGET $key $some',
    stores: 'COPY $key $target DB 1 REPLACE',
    changes: 'HSET $key $some  HSETNX $key $one new',
    trims: 'HDEL $key $some',
  },
  list: {
    reads: 'LPOS $key $one COUNT 0  SORT_RO $key ALPHA DESC  LRANGE $key $rank -1',
    stores: 'SORT $key ALPHA STORE $target  SORT $key BY nosort STORE $target',
    changes: 'LINSERT $key BEFORE $one new  LREM $key 0 $one  LMOVE $key $other LEFT RIGHT',
    trims: 'LTRIM $key -100 -1  LTRIM $key $rank -2  RPOP $key $rank',
  },
  set: {
    reads:
      'SUNION $other $key  SINTER $key $other  SDIFF $key $other  SINTERCARD 2 $key $key  SORT $key ALPHA LIMIT $rank 10',
    stores: 'SUNIONSTORE $target $key $other  SDIFFSTORE $target $key $other  SINTERSTORE $target $other $key',
    changes: 'SREM $key $some  SMOVE $key $other $one',
    trims: 'SINTERSTORE $key $key $other  SDIFFSTORE $key $key $other',
  },
  zset: {
    reads: 'ZUNION 2 $key $other WITHSCORES  ZDIFF 2 $key $other  ZREVRANGEBYSCORE $key +inf -inf  SORT $key ALPHA',
    stores:
      'ZUNIONSTORE $target 2 $key $other WEIGHTS 2 3  ZINTERSTORE $target 2 $key $other  ZRANGESTORE $target $key 1 -1',
    changes: 'ZREM $key $some  ZINCRBY $key 0.5 $one',
    trims: 'ZREMRANGEBYRANK $key 0 -101  ZREMRANGEBYSCORE $key -inf $rank  ZPOPMAX $key $rank',
  },
  stream: {
    reads: 'XREVRANGE $key + -  XREAD STREAMS $key $other 0 0',
    stores: 'COPY $key $target DB 1 REPLACE',
    changes: 'XDEL $key $rank-1  XADD $key 9999999-1 field new',
    trims: 'XTRIM $key MAXLEN 100  XTRIM $key MINID $rank',
  },
}

const dumpAndRestore = "return redis.call('restore', ARGV[1], 0, redis.call('dump', KEYS[1]), 'replace')"
const filledAtOnce = 1000

/** The life of one collection. */
export class LargeSteps {
  /** RENAME changes it. */
  key: string
  readonly target: string
  readonly #other: string
  readonly #random: SeededRandom
  readonly #shape: Shape

  constructor(random: SeededRandom, shape: Shape) {
    this.#random = random
    this.#shape = shape
    this.key = randomName(random)
    this.target = randomName(random)
    this.#other = randomName(random)
  }

  *fill(): Generator<Step> {
    const { members } = this.#shape
    yield* this.#fill(
      this.key,
      times(members, (i) => i),
    )
    yield* this.#fill(
      this.#other,
      times(Math.ceil(members / 10), (i) => 13 * i),
    )
  }

  /** Each kind of command once, and a trim last. */
  *use(): Generator<Step> {
    const { reads, stores, changes, trims } = forms[this.#shape.type]
    const [read, ...options] = fullReads[this.#shape.type]!
    yield* this.#withCounter([read, this.key, ...options])
    // A longer dump is no argument, and a busy node alone may meet the time limit before it finds that out.
    if (this.#shape.members * this.#shape.memberBytes < 8 << 20)
      yield [['EVAL', dumpAndRestore, '1', this.key, this.target]]
    for (const kind of [changes, reads, 'COPY $key $target REPLACE']) yield* this.#withCounter(this.#oneOf(kind))
    // From here on the copy is used, so later replies also show what COPY and RENAME have written.
    yield [['UNLINK', this.key]]
    this.key = randomName(this.#random)
    for (const kind of ['RENAME $target $key  RENAMENX $target $key', stores, trims])
      yield* this.#withCounter(this.#oneOf(kind))
  }

  /** The counter's name decides which other partition a transaction has. */
  #withCounter(command: Words): Step[] {
    const counter = randomName(this.#random)
    const commands = [['INCR', counter], command]
    if (this.#random.chance(0.5)) commands.reverse()
    return inAnyForm(this.#random, commands, [counter, this.key, this.#other, this.target])
  }

  #member(index: number): string {
    return `${(Math.imul(index, 0x9e3779b1) >>> 0).toString(36)}:`.padEnd(this.#shape.memberBytes, `${index}`)
  }

  #oneOf(choices: string): Words {
    const rank = () => this.#random.below(this.#shape.members)
    const names: Record<string, string> = { $key: this.key, $other: this.#other, $target: this.target }
    const expand = (word: string) =>
      word === '$some' || word === '$one'
        ? times(word === '$one' ? 1 : 200, () => this.#member(rank()))
        : (names[word] ?? word.replace('$rank', () => `${rank()}`))
    return this.#random.pick(choices.split('  ')).split(' ').flatMap(expand)
  }

  *#fill(key: string, indexes: readonly number[]): Generator<Step> {
    const { type } = this.#shape
    for (let at = 0; at < indexes.length; at += filledAtOnce) {
      const part = indexes.slice(at, at + filledAtOnce).map((i) => [`${i}`, this.#member(i)] as const)
      if (type === 'stream')
        yield [['MULTI'], ...part.map(([i, member]) => ['XADD', key, `${i}-1`, 'field', member]), ['EXEC']]
      else if (type === 'hash') yield [['HSET', key, ...part.flatMap(([i, member]) => [member, i])]]
      else if (type === 'zset') yield [['ZADD', key, ...part.flat()]]
      else yield [[type === 'list' ? 'RPUSH' : 'SADD', key, ...part.map(([, member]) => member)]]
    }
  }
}
