/**
 * Maximum number of clients that wait to be accepted on a port; the kernel lowers it to `somaxconn`. Node accepts one connection
 * in each turn of the event loop, so with its default of 511 a burst at a busy node ends in ECONNRESET.
 */
export const listenBacklog: number = 65_535
