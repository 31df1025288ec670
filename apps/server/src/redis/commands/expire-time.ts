import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { limitReply } from '../caskade-limits.js'
import { integerArgument } from '../command-replies.js'
import { fitsInteger64, readInteger64 } from '../integer-text.js'
import type { ReplyWriter } from '../reply-writer.js'

/** Latest expiry time that the store can hold, in Unix milliseconds (year 287396). */
export const expiresAtMax = Number.MAX_SAFE_INTEGER
const redisTimeEnd = 2 ** 63

export const invalidExpireTime = (fullName: string) => `ERR invalid expire time in '${fullName}' command`

export type ExpireUnit = 'seconds' | 'milliseconds'

/**
 * Parses the expiry in argument `index` of SET, GETEX or a similar command, and returns it in Unix milliseconds. `base`
 * is the current time for a duration, and the store's offset for an absolute time. As in Redis, the argument must be positive. Returns
 * NaN after writing an error reply.
 */
export function positiveExpireTime(
  args: CommandArguments,
  index: number,
  unit: ExpireUnit,
  base: number,
  fullName: string,
  out: ReplyWriter,
): number {
  const amount = integerArgument(args, index, out)
  if (Number.isNaN(amount)) return Number.NaN
  const time = base + (unit === 'seconds' ? amount * 1000 : amount)
  if (amount > 0 && time <= expiresAtMax) return time
  limitReply(out, invalidExpireTime(fullName), amount > 0 && time < redisTimeEnd)
  return Number.NaN
}

/**
 * Like `positiveExpireTime`, but for EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT, which accept a time in the past and then
 * delete the key. As in Redis, seconds that overflow 64-bit milliseconds are an error.
 */
export function expireTime(
  args: CommandArguments,
  index: number,
  unit: ExpireUnit,
  base: number,
  fullName: string,
  out: ReplyWriter,
): number {
  const amount = integerArgument(args, index, out)
  if (Number.isNaN(amount)) return Number.NaN
  const time = base + (unit === 'seconds' ? amount * 1000 : amount)
  const overflows =
    unit === 'seconds' &&
    amount < Number.MIN_SAFE_INTEGER &&
    !fitsInteger64(1000n * readInteger64(args.bytes, args.start(index), args.end(index)))
  if (!overflows && time <= expiresAtMax) return time
  limitReply(out, invalidExpireTime(fullName), !overflows && time < redisTimeEnd)
  return Number.NaN
}
