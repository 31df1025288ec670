// The admin page also imports this file, so it must not use Node APIs.

/** Display names of the operation kinds. Arrays that are indexed by kind use this order. */
export const kindNames = ['Redis reads', 'Redis writes', 'Redis other', 'HTTP reads', 'HTTP writes'] as const
export const kind = { redisRead: 0, redisWrite: 1, redisOther: 2, httpRead: 3, httpWrite: 4 } as const
