import type { Argument } from '../../rdb/rdb-format.js'
import type { RedisConnection } from '../files/redis-connection.js'
import { scanKeys } from './key-scan.js'
import { lower } from './source-writes.js'

/*
 * While `import --follow` replicates a source Redis, keys must not expire on the Caskade node, because a command that
 * extends a key's expiry may still be in flight. The source sends a DEL when a key expires there. Expiry times are
 * therefore "held": shifted 142,000 years ahead by `holdOffsetMs`, and shifted back when the import ends.
 */

export const holdOffsetMs = 2 ** 52

/**
 * Converts a PEXPIRETIME reply to the key's real expiry time, by subtracting `holdOffsetMs` if an import has shifted
 * the time into the future.
 */
export const realExpiry = (ms: number): number => (ms >= holdOffsetMs ? ms - holdOffsetMs : ms)

const units: Record<string, [ms: number, isRelative: boolean]> = {
  ex: [1000, true],
  px: [1, true],
  exat: [1000, false],
  pxat: [1, false],
}
const unitOfCommand: Record<string, string> = {
  expire: 'ex',
  pexpire: 'px',
  expireat: 'exat',
  pexpireat: 'pxat',
  setex: 'ex',
  psetex: 'px',
}

function heldExpiryOf(unit: string, amount: Argument): string {
  const [ms, isRelative] = units[unit]!
  return `${holdOffsetMs + Math.max(0, ms * Number(lower(amount)) + (isRelative ? Date.now() : 0))}`
}

/**
 * Rewrites a command from the source Redis so that its key does not expire during the import, by adding `holdOffsetMs`
 * to the expiry time. The Caskade node rejects the command if the resulting time is out of range.
 */
export function withHeldExpiry(argv: readonly Argument[]): readonly Argument[] {
  const name = lower(argv[0])
  const [, key, second, ...rest] = argv as [Argument, Argument, Argument, ...Argument[]]
  const unit = unitOfCommand[name]
  // Drop conditions such as NX, because the source Redis has already checked them.
  if (unit !== undefined)
    return name.endsWith('setex')
      ? ['SET', key, rest[0]!, 'PXAT', heldExpiryOf(unit, second)]
      : ['PEXPIREAT', key, heldExpiryOf(unit, second)]
  if (name === 'restore' && lower(second) !== '0') {
    const isAbsolute = rest.some((arg) => lower(arg) === 'absttl')
    return ['RESTORE', key, heldExpiryOf(isAbsolute ? 'pxat' : 'px', second), ...rest, 'ABSTTL']
  }
  const at = name === 'set' ? argv.findIndex((arg, i) => i > 2 && Object.hasOwn(units, lower(arg))) : -1
  return at < 0 ? argv : argv.toSpliced(at, 2, 'PXAT', heldExpiryOf(lower(argv[at]), argv[at + 1]!))
}

/**
 * Restores one key's real expiry time, which the import had shifted into the future. Clients may already be writing, so
 * a script makes the read and the update atomic.
 */
const releaseExpiryScript = `local ms = redis.call('pexpiretime', KEYS[1]) if ms >= ${holdOffsetMs} then redis.call('pexpireat', KEYS[1], string.format('%d', ms - ${holdOffsetMs})) end`

/**
 * Restores the real expiry times, which the import had shifted into the future. Repeats the key scan until it finds no
 * shifted time, because a scan can miss a key that a client renames meanwhile.
 */
export async function releaseExpiry(node: RedisConnection, onKeys: (count: number) => void): Promise<void> {
  for (let [count, hasFound] = [0, true]; hasFound;) {
    hasFound = false
    for await (const { keys } of scanKeys(node)) {
      const times = (await node.pipeline(keys.map((key) => ['PEXPIRETIME', key]))) as number[]
      const heldKeys = keys.filter((_, i) => times[i]! >= holdOffsetMs)
      await node.pipeline(heldKeys.map((key) => ['EVAL', releaseExpiryScript, '1', key]))
      hasFound ||= heldKeys.length > 0
      count += keys.length
      onKeys(count)
    }
  }
}
