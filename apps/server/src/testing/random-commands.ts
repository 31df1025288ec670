import type { SeededRandom } from '@caskade/engine/testing'

export type CommandArgs = (string | Buffer)[]

export const defaultKeys: readonly (string | Buffer)[] = [
  'a',
  'b',
  'c',
  'key:1',
  'key:2',
  'key:3',
  'other',
  Buffer.from([0, 255, 13, 10]),
  'h[a]llo',
  'x\\y',
]
const values = [
  '',
  '0',
  '1',
  '-1',
  '10',
  '007',
  '9223372036854775807',
  '-9223372036854775808',
  '9007199254740993',
  '3.25',
  '-0.1',
  '1e3',
  ' 1',
  '1 ',
  'hello world',
  'ohmytext',
  'mynewtext',
  Buffer.from([0, 1, 2, 128, 255, 13, 10]),
  'x'.repeat(100),
  Buffer.from([255, 255, 240, 0, 0]),
  Buffer.alloc(40),
]
const integers = ['0', '1', '-1', '2', '5', '7', '8', '12', '100', '-5', '-100', '63', '1000', '67108863']
const oddIntegers = [
  '67108864',
  '9223372036854775807',
  '-9223372036854775808',
  '9223372036854775808',
  '01',
  '+1',
  '',
  'abc',
  '1.5',
  ' 1',
  '4294967296',
]
const floats = [
  '0.1',
  '-0.1',
  '5',
  '3.0e3',
  '1e-20',
  '-2.5',
  '+7',
  '.5',
  '5.',
  '1234567.891',
  '100000000000000000000',
  '1e400',
  'nan',
  'inf',
  '-infinity',
  'abc',
  '',
  '1e5000',
  '0x10z',
]
const globs = [
  '*',
  'key:*',
  '?',
  '[ab]',
  '[^a]',
  '[a-c]*',
  'h\\[a\\]llo',
  'nothing*',
  'key:[1',
  '*:*',
  '**',
  'x\\\\y',
  '[]',
  '[',
  'a\\',
  '*?*',
]

const notInTransactions =
  /^(keys|scan|randomkey|watch|unwatch|discard|exec|hello|client|multi|function|flush|slowlog|command|config)/i

type Make = () => string | Buffer

/** Generates commands to which two servers with the same data must reply identically. Some are deliberately invalid. */
export class RandomCommands {
  readonly random: SeededRandom
  readonly key: () => string | Buffer
  readonly #shapes: [name: string, ...make: (Make | readonly (() => CommandArgs)[])[]][]

  constructor(random: SeededRandom, keys: readonly (string | Buffer)[] = defaultKeys) {
    this.random = random
    this.key = () => random.pick(keys)
    const pick = <T>(choices: readonly T[]) => random.pick(choices)
    const { key } = this
    const value = () => pick(values)
    const integer = () => pick(random.next() < 0.8 ? integers : oddIntegers)
    const float = () => pick(floats)
    const database = () => pick(['0', '0', '0', '1', '1', '15', '16', '-1', 'x', '99999999999'])
    const glob = () => pick(globs)
    // Expiry times are far in the future and far apart, so that it does not matter if the two compared servers run a
    // command a few milliseconds apart.
    const seconds = () =>
      random.next() < 0.8
        ? String(1000 + random.below(1e8))
        : pick(['0', '-1', 'x', '-100', '9223372036854775807', '99999999999999999999'])
    const milliseconds = () =>
      random.next() < 0.8 ? String(1e6 + random.below(1e12)) : pick(['0', '-1', 'x', '9223372036854775807'])
    const unixSeconds = () =>
      random.next() < 0.8 ? String(4e9 + random.below(1e9)) : pick(['0', '-1', '1', 'x', '9223372036854775807'])
    const unixMilliseconds = () =>
      random.next() < 0.8 ? String(4e12 + random.below(1e12)) : pick(['0', '-1', '1', 'x'])
    const keyword = (...keywords: string[]) => keywords.map((one) => () => [this.anyCase(one)])
    const expiry = [
      () => ['EX', seconds()],
      () => ['PX', milliseconds()],
      () => ['EXAT', unixSeconds()],
      () => ['pxat', unixMilliseconds()],
    ]
    const conditions = keyword('NX', 'XX', 'GT', 'LT', 'junk')
    this.#shapes = [
      ['GET', key],
      ['SET', key, value],
      ['SET', key, value, [...expiry, ...keyword('NX', 'XX', 'GET', 'KEEPTTL', 'junk')]],
      ['SETNX', key, value],
      ['SETEX', key, seconds, value],
      ['PSETEX', key, milliseconds, value],
      ['GETSET', key, value],
      ['GETDEL', key],
      ['GETEX', key, [...expiry, ...keyword('PERSIST', 'junk')]],
      ['MGET', key, key, key],
      ['MSET', key, value, key, value],
      ['MSETNX', key, value, key, value],
      ['DEL', key],
      ['UNLINK', key, key],
      ['EXISTS', key, key, key],
      ['TOUCH', key, key],
      ['TYPE', key],
      ['STRLEN', key],
      ['APPEND', key, value],
      ['GETRANGE', key, integer, integer],
      ['SUBSTR', key, integer, integer],
      [
        'SETRANGE',
        key,
        () => pick(['0', '3', '10', '-1', '8388600', '8388609', 'x', '9223372036854775807']),
        () => pick(['', 'ab', 'replacement']),
      ],
      ['INCR', key],
      ['DECR', key],
      ['INCRBY', key, integer],
      ['DECRBY', key, integer],
      ['INCRBYFLOAT', key, float],
      ['LCS', key, key, [...keyword('IDX', 'LEN', 'WITHMATCHLEN', 'junk'), () => ['MINMATCHLEN', integer()]]],
      ['GETBIT', key, integer],
      [
        'SETBIT',
        key,
        () => pick(['0', '1', '7', '8', '63', '100', '-1', 'x', '67108864']),
        () => pick(['0', '1', '1', '2', 'x']),
      ],
      ['BITCOUNT', key],
      ['BITCOUNT', key, integer, integer, keyword('BYTE', 'BIT', 'junk')],
      ['BITPOS', key, () => pick(['0', '1', '2', 'x'])],
      ['BITPOS', key, () => pick(['0', '1']), integer],
      ['BITPOS', key, () => pick(['0', '1']), integer, integer, keyword('BYTE', 'BIT', 'junk')],
      ['BITOP', () => pick(['AND', 'or', 'XOR', 'NOT', 'junk']), key, key, [() => [key()]]],
      ['EXPIRE', key, seconds, conditions],
      ['PEXPIRE', key, milliseconds, conditions],
      ['EXPIREAT', key, unixSeconds, conditions],
      ['PEXPIREAT', key, unixMilliseconds, conditions],
      ['TTL', key],
      ['PTTL', key],
      ['EXPIRETIME', key],
      ['PEXPIRETIME', key],
      ['PERSIST', key],
      ['RENAME', key, key],
      ['RENAMENX', key, key],
      ['COPY', key, key, [...keyword('REPLACE', 'junk'), () => ['DB', database()]]],
      ['OBJECT', () => pick(['FREQ', 'junk', 'HELP', 'refcount']), () => 'missing-key'],
      ['KEYS', glob],
      [
        'SCAN',
        () => '0',
        () => 'COUNT',
        () => '1000',
        [() => ['MATCH', glob()], () => ['TYPE', pick(['string', 'STRING', 'list', 'junk'])], ...keyword('junk')],
      ],
      ['SCAN', () => pick(['x', '-', '99999999999999999999'])],
      ['SCAN', () => '0', () => 'COUNT', () => pick(['0', '-1', 'x'])],
      ['DBSIZE'],
      ['RANDOMKEY'],
      ['PING'],
      ['PING', value],
      ['ECHO', value],
      ['SELECT', database],
      ['MOVE', key, database],
      ['CLIENT', () => pick(['GETNAME', 'junk'])],
      ['CLIENT', () => 'SETNAME', () => pick(['', 'me', 'a b', 'new\nline'])],
      ['CLIENT', () => pick(['NO-EVICT', 'REPLY']), () => pick(['ON', 'junk'])],
      ['CLIENT', () => 'KILL', () => pick(['1.2.3.4:5', 'ID', 'junk']), () => pick(['0', 'x', '99999999'])],
      ['CLIENT', () => 'KILL', () => pick(['1.2.3.4:5', 'junk'])],
      ['CLIENT', () => 'LIST', () => pick(['TYPE', 'junk', 'ID']), () => pick(['junk', 'pubsub', 'x'])],
      ['AUTH', () => 'secret'],
      ['AUTH', () => pick(['nobody', 'default']), () => 'secret'],
      ['HELLO', () => pick(['1', '4', 'x'])],
      ['HELLO', () => pick(['2', '3']), () => pick(['junk', 'SETNAME']), () => 'a b'],
      ['CONFIG', () => pick(['GET', 'junk', 'SET']), () => pick(['appendonlyx', 'maxmemory-policy'])],
      ['CONFIG', () => 'SET', () => pick(['junk', 'slowlog-log-slower-than', 'databases']), () => pick(['x', '-2'])],
      ['CONFIG', () => 'RESETSTAT'],
      ['SLOWLOG', () => pick(['LEN', 'RESET', 'GET', 'HELP', 'junk'])],
      ['SLOWLOG', () => 'GET', () => pick(['-2', 'x'])],
      ['LATENCY', () => pick(['RESET', 'LATEST', 'junk'])],
      ['LATENCY', () => 'HISTORY', () => 'command'],
      ['MEMORY', () => 'USAGE', () => 'missing-key', [() => ['SAMPLES', pick(['0', '-1', 'x'])], ...keyword('junk')]],
      ['FUNCTION', () => 'FLUSH', keyword('SYNC', 'ASYNC', 'junk')],
      ['WAIT', () => pick(['0', 'x']), () => pick(['0', '-1', 'x'])],
      ['FLUSHDB', keyword('junk')],
      ['COMMAND', () => 'GETKEYS', () => pick(['GET', 'MSET', 'PING', 'COPY', 'nothing', 'OBJECT']), value, value],
      ['COMMAND', () => pick(['INFO', 'DOCS']), () => 'nothing'],
      ['COMMAND', () => 'LIST', () => pick(['junk', 'FILTERBY'])],
      ['UNWATCH'],
      ['DISCARD'],
      ['EXEC'],
      ['NOTHING', value, value],
      ['no\r\nthing', key],
    ]
  }

  anyCase(word: string): string {
    return this.random.next() < 0.5 ? word.toLowerCase() : word
  }

  /** Returns a random command, which is usually valid. */
  next(): CommandArgs {
    const [name, ...makes] = this.random.pick(this.#shapes)
    let args: CommandArgs = [this.anyCase(name)]
    for (const make of makes) {
      if (typeof make === 'function') args.push(make())
      else for (let count = this.random.below(3); count > 0; count--) args.push(...this.random.pick(make)())
    }
    const twist = this.random.next()
    if (twist < 0.04) args = args.slice(0, 1 + this.random.below(args.length))
    // Never append the empty string. It could be taken as a key, and an empty key is a documented difference from
    // Redis.
    else if (twist < 0.08) args.push(this.random.pick(values.slice(1)))
    return args
  }

  /** Returns a MULTI block, without any commands whose replies are nondeterministic. */
  transaction(): CommandArgs[] {
    const commands: CommandArgs[] = [['MULTI']]
    for (let count = this.random.below(6); count > 0; count--) {
      const args = this.next()
      if (!notInTransactions.test(String(args[0]))) commands.push(args)
    }
    commands.push([this.random.next() < 0.9 ? 'EXEC' : 'DISCARD'])
    return commands
  }
}
