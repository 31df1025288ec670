import type { SeededRandom } from '@caskade/engine/testing'
import { RandomCollectionCommands, RandomCommands, RandomScripts } from '@caskade/server/random-commands'
import { inAnyForm, inMulti, randomName, type Step, times, type Words } from './steps.js'

/** The keys of `RandomCollectionCommands` that no pattern of SORT names. */
const collectionKeys = 'h2 l1 l2 l3 s1 s2 s3 z1 z2 z3 x1 x2 text missing lex ranked numbers bits'.split(' ')
/** Of `RandomCommands`: those over named keys, without times that are relative to now. */
const overKeys =
  /^(m?get|m?set(nx)?|get(set|del|ex)|[gs]et(range|bit)|del|unlink|exists|touch|type|strlen|append|(in|de)cr.*|lcs|bit.*|p?expire(at|time)|persist|rename.*|copy|move)$/i
/** Options with a time from now, and offsets that make a value of 8 MiB. */
const unwantedWord = /^([ep]x|8388600|67108863)$/i
const byChanceOrTime = /^([HSZ]RAND|XINFO (CONSUMERS|STREAM)|XPENDING \S+ \S+ )/

const overIndex = `local found = {}
for i, key in ipairs(redis.call('lrange', KEYS[1], 0, -1)) do
  local count = redis.pcall('hincrby', key, 'count', i)
  found[i] = type(count) == 'table' and redis.call('append', key, '!') or count
end
return found`
const alongChain = `local key, seen = KEYS[1], {}
while key do
  seen[#seen + 1] = key
  key = select(2, pcall(redis.call, ARGV[1], key))
end
return seen`

/** Random commands, transactions and scripts over short values with random names. */
export class SmallSteps {
  readonly #random: SeededRandom
  readonly #names: Map<string, string>
  readonly #keys: string[]
  readonly #strings: RandomCommands
  readonly #collections: RandomCollectionCommands
  readonly #scripts: RandomScripts

  constructor(random: SeededRandom) {
    const strings = times(8, () => randomName(random))
    this.#random = random
    this.#names = new Map(collectionKeys.map((key) => [key, randomName(random)]))
    this.#keys = [...strings, ...this.#names.values()]
    this.#strings = new RandomCommands(random, [...strings, this.#names.get('l3')!])
    this.#collections = new RandomCollectionCommands(random)
    this.#scripts = new RandomScripts(random)
  }

  next(): Step[] {
    const random = this.#random
    if (random.chance(0.1)) return [[this.#scripts.next()]]
    const commands = times(1 + random.below(6), () =>
      random.chance(0.7) ? this.#overCollections() : this.#overStrings(),
    )
    return inAnyForm(random, commands, this.#keys)
  }

  #overStrings(): Words {
    for (;;) {
      const words = this.#strings.next()
      if (overKeys.test(`${words[0]}`) && !words.some((word) => unwantedWord.test(`${word}`))) return words
    }
  }

  #overCollections(): Words {
    for (;;) {
      const words = this.#collections.next().map((word) => this.#names.get(word) ?? word)
      if (words[0] === 'EXPIRE') return ['EXPIREAT', words[1]!, '4000000000']
      if (!byChanceOrTime.test(words.join(' '))) return words
    }
  }
}

/** A script and a SORT use `count` keys that only a list names. Some are missing, and some have another type. */
export function undeclaredKeys(random: SeededRandom, count: number): Step[] {
  const [index, keys] = [randomName(random), times(count, () => randomName(random))]
  const script = ['EVAL', overIndex, '1', index]
  return [
    [['RPUSH', index, ...keys]],
    [['MSET', ...keys.filter((_, i) => i % 5 === 0).flatMap((key) => [key, 'text'])]],
    [script],
    inMulti([['LPOP', index], script]),
    [['SORT', index, 'BY', '*->count', 'DESC', 'GET', '*', 'GET', '*->count']],
    [['DEL', index, ...keys.slice(20)]],
  ]
}

/** Scripts read and then delete keys of which each is named by the one before. */
export function chainOfKeys(random: SeededRandom, length: number): Step[] {
  const keys = times(length + 1, () => randomName(random))
  return [
    [['MSET', ...keys.slice(1).flatMap((key, i) => [keys[i]!, key])]],
    ...['get', 'getdel'].map((command) => [['EVAL', alongChain, '1', keys[0]!, command]]),
  ]
}
