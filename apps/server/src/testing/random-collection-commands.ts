import type { SeededRandom } from '@caskade/engine/testing'

const list = (text: string) => text.trim().split(/\s*\n\s*| {2}/)

/**
 * Grammar of the generated commands. `$name` expands to one random entry of the rule `name`, and `*name` to between 1
 * and 40 entries. A part in brackets is optional. Entries are separated by line breaks or two spaces.
 */
const grammar: Record<string, string[]> = {
  h: list('h1  h2  h1  h2  h1  h2  $other'),
  l: list('l1  l2  l3  l1  l2  l3  $other'),
  s: list('s1  s2  s3  s1  s2  s3  $other'),
  z: list('z1  z2  z3  z1  z2  z3  $other'),
  x: list('x1  x2  x1  x2  x1  x2  $other'),
  other: list('h1  l1  s1  z1  x1  text  missing  missing'),
  odd: list('abc  1.5  01  9223372036854775807  -9223372036854775808  9223372036854775808  +1'),
  small: list('0  1  1  2  3  5  10  40'),
  index: list('$small  $small  -1  -1  -2  -7  -50  200  $odd'),
  count: list('$small  $small  $small  $small  -1  $odd'),
  score: list(
    '$small  $small  -1  2.5  -0.25  0.1  1e20  1766000000123  inf  -inf  $small  $small  $small  $small  $small  $small',
  ),
  badScore: list('$score  $score  $score  nan  abc  1e999  0x10  (1'),
  bound: list('$score  ($score  -inf  +inf  -inf  +inf  $badScore'),
  lex: list('-  +  -  +  [m1  (m2  [m30  (m55  [  m1'),
  pair: ['MEMBER MEMBER', 'MEMBER $small'],
  scored: ['$score MEMBER'],
  flat: ['0 MEMBER'],
  member: ['MEMBER'],
  side: list('LEFT  RIGHT  left  RIGHT  UP'),
  end: list('MIN  MAX  min  MAX  LEFT'),
  limit: ['LIMIT $index $index', 'LIMIT $small $small'],
  sources: list('1 $z  2 $z $z  3 $z $s $z  2 $z $z  0 $z  3 $z'),
  weights: list('WEIGHTS $badScore $score  AGGREGATE MIN  AGGREGATE MAX  AGGREGATE SUM  WEIGHTS 2 1 3'),
  id: list('ID  ID  ID  ID  ID  0  0-1  1-x  -  +  18446744073709551615-18446744073709551616'),
  from: list('-  -  $id  (ID'),
  to: list('+  +  $id  (ID'),
  group: list('g1  g1  g1  g2'),
  consumer: list('c1  c2  c3'),
  bits: list('u8  i8  u1  i5  u63  i64  u16  u64'),
  offset: list('0  3  #1  #2  100  -1'),
  number: list('$small  -100  255  70000  9223372036854775807  -1  $odd'),
  field: list(
    'GET $bits $offset  SET $bits $offset $number  INCRBY $bits $offset $number  OVERFLOW SAT  OVERFLOW FAIL',
  ),
  command: list(`
    HSET $h *pair  HSET $h $pair [$member]  HMSET $h *pair  HSETNX $h $pair  HGET $h $member  HMGET $h *member  HDEL $h *member
    HLEN $h  HEXISTS $h $member  HSTRLEN $h $member  HINCRBY $h $member $index  HINCRBYFLOAT $h $member $score
    HGETALL $h  HKEYS $h  HVALS $h  HRANDFIELD $h 1000 [WITHVALUES]  HSCAN $h 0 COUNT 1000 [MATCH m1*]  HSCAN $h $odd COUNT 0
    LPUSH $l *member  RPUSH $l *member  RPUSH $l *member  LPUSHX $l $member  RPUSHX $l *member  LPOP $l [$count]  RPOP $l [$count]  LLEN $l
    LRANGE $l $index $index  LRANGE $l 0 -1  LINDEX $l $index  LSET $l $index $member  LTRIM $l $small $index  LREM $l $index $member
    LINSERT $l BEFORE $member $member  LINSERT $l after $member new  LPOS $l $member [RANK $index] [COUNT $count] [MAXLEN $count]
    LMOVE $l $l $side $side  RPOPLPUSH $l $l  LMPOP 2 $l $l $side [COUNT $count]  LMPOP $count $l LEFT
    SADD $s *member  SADD $s *member  SREM $s *member  SCARD $s  SISMEMBER $s $member  SMISMEMBER $s *member  SMEMBERS $s  SMOVE $s $s $member
    SPOP $s 0  SRANDMEMBER $s 1000  SSCAN $s 0 COUNT 1000  SINTER $s [$s] [$s]  SUNION $s [$s]  SDIFF $s [$s] [$s]
    SINTERSTORE s3 $s [$s]  SUNIONSTORE $s $s [$s]  SDIFFSTORE s3 $s [$s]  SINTERCARD 2 $s $s [LIMIT $count]  SINTERCARD $count $s
    ZADD $z *scored  ZADD $z *scored  ZADD $z [NX] [XX] [GT] [LT] [CH] [INCR] $badScore $member  ZADD $z [GT] [CH] *scored  ZINCRBY $z $badScore $member
    ZCARD $z  ZSCORE $z $member  ZMSCORE $z *member  ZRANK $z $member [WITHSCORE]  ZREVRANK $z $member [withscore] [$small]  ZCOUNT $z $bound $bound  ZREM $z *member
    ZRANGE $z $index $index [REV] [WITHSCORES]  ZRANGE $z $bound $bound BYSCORE [REV] [$limit] [WITHSCORES]  ZRANGE $z 0 -1 [$limit] WITHSCORES
    ZREVRANGE $z $index $index [WITHSCORES]  ZRANGEBYSCORE $z $bound $bound [WITHSCORES] [$limit]  ZREVRANGEBYSCORE $z $bound $bound [$limit]
    ZRANGESTORE z3 $z $index $index [REV]  ZRANGESTORE $z $z $bound $bound BYSCORE [$limit]  ZREMRANGEBYRANK $z $index $small  ZREMRANGEBYSCORE $z $bound $score
    ZADD lex *flat  ZLEXCOUNT lex $lex $lex  ZRANGEBYLEX lex $lex $lex [$limit]  ZREVRANGEBYLEX lex $lex $lex  ZRANGE lex $lex $lex BYLEX [REV]  ZREMRANGEBYLEX lex [m3 $lex
    ZPOPMIN $z [$count]  ZPOPMAX $z [$count]  ZMPOP 2 $z $z $end [COUNT $count]  ZRANDMEMBER $z 1000 [WITHSCORES]  ZSCAN $z 0 COUNT 1000
    ZUNION $sources [$weights] [WITHSCORES]  ZINTER $sources [$weights] [WITHSCORES]  ZDIFF $sources [WITHSCORES]  ZINTERCARD $sources [LIMIT $count]
    ZUNIONSTORE z3 $sources [$weights]  ZINTERSTORE z3 $sources [$weights]  ZDIFFSTORE $z $sources
    XADD $x NEXT *pair  XADD $x NEXT $pair  XADD $x NEXT $pair  XADD $x [NOMKSTREAM] MAXLEN [=] 30 NEXT $pair  XADD $x $id $pair [$member]  XLEN $x
    XRANGE $x $from $to [COUNT $count]  XREVRANGE $x $to $from [COUNT $count]  XDEL $x $id [$id]  XTRIM $x MINID $id [LIMIT 1]  XTRIM $x MAXLEN $count
    XREAD [COUNT $count] STREAMS $x [$x] $id [$id]  XSETID $x $id [ENTRIESADDED $count] [MAXDELETEDID $id]  XGROUP CREATE $x $group $id [MKSTREAM] [ENTRIESREAD $count]
    XGROUP CREATE $x $group 0  XGROUP SETID $x $group $id  XGROUP DESTROY $x g2  XGROUP CREATECONSUMER $x $group $consumer  XGROUP DELCONSUMER $x $group c3
    XREADGROUP GROUP $group $consumer [COUNT $small] [NOACK] STREAMS $x >  XREADGROUP GROUP $group $consumer COUNT 3 STREAMS $x $x > >
    XREADGROUP GROUP $group $consumer [COUNT $small] STREAMS $x $id  XACK $x $group $id [$id]  XPENDING $x $group  XPENDING $x $group $from $to $count [$consumer]
    XCLAIM $x $group $consumer 0 $id [$id] [FORCE] [JUSTID] [RETRYCOUNT $count] [LASTID $id]  XAUTOCLAIM $x $group $consumer 0 $from [COUNT $count] [JUSTID]
    XINFO GROUPS $x  XINFO CONSUMERS $x $group  XINFO STREAM $x [FULL] [COUNT 2]
    SORT $l [ALPHA] [DESC] [$limit]  SORT $s ALPHA [$limit] [STORE l3]  SORT_RO ranked BY nosort [DESC] [$limit] [GET #]  SORT_RO numbers [DESC] GET h*->m1  SORT numbers BY weight:* [GET weight:*]
    ZADD ranked $scored  RPUSH numbers $small  SET weight:$small $small  BITFIELD bits $field [$field] [$field]  BITFIELD_RO bits $field  GET bits
    TYPE $other  DEL $other  EXISTS $other $l  RENAME $l $l  RENAME $z $z  COPY $h $h [REPLACE]  COPY $x x2 REPLACE  SET text 1  GET $other  APPEND $other 1
    EXPIRE $other 100000  PERSIST $other  MOVE $other 1`),
}

/** Generates valid and invalid commands on collections, whose replies are deterministic. */
export class RandomCollectionCommands {
  readonly #random: SeededRandom
  /** The millisecond part of the newest generated stream id. */
  newest = 0

  constructor(random: SeededRandom) {
    this.#random = random
  }

  next(): string[] {
    const args = this.#expand('$command').split(' ').filter(Boolean)
    const mayBeCut = args.length > 1 && !/RAND|SPOP/.test(args[0]!)
    return mayBeCut && this.#random.chance(0.02) ? args.slice(0, -1) : args
  }

  #expand(form: string): string {
    const random = this.#random
    const any = (name: string) => this.#expand(random.pick(grammar[name]!))
    return form
      .replace(/\[([^\]]+)\]/g, (_, part: string) => (random.chance(0.4) ? part : ''))
      .replace(
        /\*([a-z]\w+)|\$(\w+)|MEMBER\b|\bNEXT\b|\bID\b/g,
        (word: string, many?: string, one?: string, at?: number, all?: string) => {
          if (many !== undefined) return Array.from({ length: random.pick([1, 2, 5, 40]) }, () => any(many)).join(' ')
          if (one !== undefined) return any(one)
          if (word === 'NEXT') return `${++this.newest}-${random.pick(['0', '*'])}`
          if (word === 'ID') return `${Math.max(0, this.newest - random.below(25))}${random.pick(['', '-0'])}`
          const number = random.below(150)
          return /\w/.test(all![at! - 1] ?? '') ? word : `m${number}${number % 50 === 49 ? 'x'.repeat(1200) : ''}`
        },
      )
  }
}
