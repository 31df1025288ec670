import type { SeededRandom } from '@caskade/engine/testing'
import { sha1Of } from '../redis/scripts/script-cache.js'
import { type CommandArgs, RandomCommands } from './random-commands.js'

const keys = ['a', 'b', 'c', 'key:1']
/** The commands that generated scripts may call. Their replies do not depend on the time. */
const called = /^(get|set|setnx|getset|getdel|mget|mset|strlen|append|getrange|incr.*|decr.*|del|exists|type|nothing)$/i
const list = (text: string) => text.trim().split(/\s*\n\s*| {2}/)

/**
 * Grammar of the generated scripts. `$name` expands to one random entry of the rule `name`. Entries are separated by
 * line breaks or two spaces.
 */
const grammar: Record<string, string[]> = {
  small: list('0  1  2  3  5  (-1)  (-2)  16  33'),
  number: list(`
    $small  $small  0.1  1.5  2.5  (-3.7)  127  128  255  65536  (-33)  (-129)  1e15  1e100  1e-5  1766000000123  0xff
    2^31  2^32  2^53  2^63  (-2^31-1)  (-2^40)  0.30000000000000004  1234567890123.25  123456789012345
    ($number + $number)  ($number * $small)  ($number / 3)  ($number % 7)  math.floor($number)  #$string
    bit.$bitwise($number, $number)  math.random(100)  math.random($small, $small)  math.random()`),
  long: list('1  2  2^32  (2^32+1)  (2^40+2)  (2-2^32)  2^63  1e100'),
  bitwise: list('band  bor  bxor  lshift  rshift  arshift  rol  ror  bnot  bswap  tobit'),
  string: list(String.raw`
    ''  'a'  'hello world'  '12'  '0x1F'  ' 1e3 '  'ffffffffff'  '\255\127/"\\'  'two\r\nlines\n'  '-CODE text'  KEYS[1]  ARGV[1]
    ($string .. $number)  tostring($number)  ($string):upper()  ($string):rep($small)  ($string):sub($small, 2^40)
    string.format('%$conversion|%%|%$conversion', $number, $number)  (string.gsub($string, $pattern, '<%0>'))
    bit.tohex($number, $small)  redis.sha1hex($string)  type($value)  cjson.encode($value)`),
  conversion: list('d  5d  -18d  020d  +i  .15d  x  #X  #o  u  s  .3f  g  e  q'),
  pattern: list(`'%w+'  '(l)(.)'  '^.'  '[a-f]*'  '%'  '()'`),
  table: list(`
    {}  {$value}  {$value, $value, $value}  {x = $value, y = $value}  {[$small] = $value}  {$value, name = $value}
    {ok = $value}  {err = $string}  {double = $number}  {map = {x = $value, $value}}  {set = {a = 1, b = 2}}
    {big_number = '123'}  {verbatim_string = {format = 'md', string = $value}}  {[true] = 1}  KEYS`),
  json: list(String.raw`
    1  -0.5e3  "a"  "\u00e9\ud83d\ude00\n\/"  true  null  [ ]  {}  [$json, $json ]  {"a": $json, "b":$json}  [$json ]  $odd`),
  odd: list(
    String.raw`01  +1  0x1f  -inf  1e  -  .5  tru  "\x"  "\ud800"  "open  [1,]  {"a"}  {1:2}  {"a":1,}  1 2  [1  }`,
  ),
  layout: list(`'>I2i4'  '<bH'  '!4bd'  'lf'  '>i3xL'  'Bc0'  'sc2'  '!3'  'bi40'  '?'`),
  value: list(`
    $number  $number  $string  $string  $table  $table  nil  true  false  cjson.null  kept  (1/0)  $call  $call
    tonumber($string)  tonumber($string, 16)  ($number < $number)  ($value or $value)  {string.find($string, $pattern)}
    {string.find($string, $pattern, $long)}  {string.match($string, $pattern, $long)}  {string.gsub($string, '.', 'x', $long)}
    {select($long, 1, 2, 3)}  {unpack({1, 2, 3}, $long, 3)}  table.concat({1, 2, 3}, '', $long)  table.remove({1, 2, 3}, $long)
    (function(t) table.insert(t, $long, 0) return t end)({1, 2})  ('ab'):rep($long)  cjson._VERSION
    cjson.decode([=[$json]=])  cjson.decode(cjson.encode($value))  cmsgpack.pack($value, $value)
    {cmsgpack.unpack(cmsgpack.pack($value, $value))}  {cmsgpack.unpack_one(cmsgpack.pack($value, 1), $small)}
    {cmsgpack.unpack_limit($string, $small)}  struct.pack($layout, $number, $number)  struct.size($layout)
    {struct.unpack($layout, struct.pack('ll', $small, $number), $small)}  select('#', unpack($table))
    redis.status_reply($value)  redis.error_reply($value)  {pcall(function() $statement return $value end)}
    coroutine.wrap(function() coroutine.yield($value) end)()  loadstring('return ...')($value)`),
  call: list(`
    redis.call(unpack(ARGV))  redis.call('get', KEYS[1])  redis.call('getset', KEYS[2], $number)  redis.call('echo', $value)
    redis.pcall('incrby', KEYS[3], $number)  redis.call('mget', unpack(KEYS))  redis.pcall('append', KEYS[4], $string)`),
  statement: list(`
    kept = $value;  kept = $value;  $call;  $call;  redis.setresp(3);  if $value then $statement end  $mistake
    for i = 1, $small do kept = $number end  for k, v in pairs($table) do kept = {k, v} end`),
  mistake: list(`
    error($string);  error({err = $string});  error($number);  error();  missing();  new = 1;  string.len = nil;  kept = {} .. 1;
    rawset(_G, 'a', 1);  setmetatable(redis, {});  table.insert(math, 1);  redis.call();  redis.call('multi');  end  redis.log(9, 1);
    redis.setresp($small);  redis.set_repl($small);  redis.call('get');  setmetatable(1, 2);  for k in pairs(nil) do end`),
}

/** Generates EVAL, EVALSHA and SCRIPT commands to which two servers with the same data must reply identically. */
export class RandomScripts {
  readonly #random: SeededRandom
  readonly #commands: RandomCommands
  #source = 'return 1'

  constructor(random: SeededRandom) {
    this.#random = random
    this.#commands = new RandomCommands(random, keys)
  }

  #expand(text: string, depth = 0): string {
    return text.replace(/\$([a-z]+)/g, (_, name: string) =>
      this.#expand(depth > 5 ? grammar[name]![0]! : this.#random.pick(grammar[name]!), depth + 1),
    )
  }

  /**
   * Returns a Redis command for a generated script to run from ARGV. The command uses only the script's declared keys,
   * and sets no expiry.
   */
  #command(): CommandArgs {
    for (;;) {
      const args = this.#commands.next()
      const [name, ...rest] = args.map(String)
      const step = /^mset$/i.test(name!) ? 2 : /^(mget|del|exists)$/i.test(name!) ? 1 : rest.length
      const isUsable = rest.every((word, i) => (i % step === 0 ? keys.includes(word) : !/^[ep]x|^\d{7}/i.test(word)))
      if (called.test(name!) && isUsable) return args
    }
  }

  next(): CommandArgs {
    const random = this.#random
    const count = random.chance(0.97) ? String(keys.length) : random.pick(['-1', '99', 'x'])
    const rest = [count, ...keys, ...this.#command()]
    const suffix = random.chance(0.1) ? '_RO' : ''
    const sha = sha1Of(this.#source)
    if (random.chance(0.1)) return [`EVALSHA${suffix}`, random.pick([sha, sha.toUpperCase(), 'short']), ...rest]
    if (random.chance(0.03))
      return ['SCRIPT', ...random.pick([['EXISTS', sha, 'x'], ['FLUSH'], ['FLUSH', 'x'], ['KILL']])]
    if (random.chance(0.02)) return ['DEL', ...keys]
    const first = random.chance(0.95)
      ? ''
      : random.pick(['#!lua\n', '#!lua flags=no-writes\n', '#!lua flags=x\n', '#!x\n'])
    this.#source = first + this.#expand('local kept math.randomseed($small)\n$statement\nreturn $value')
    return random.chance(0.03) ? ['SCRIPT', 'LOAD', this.#source] : [`EVAL${suffix}`, this.#source, ...rest]
  }
}
