/**
 * Listen backlog of the client ports, which the kernel caps at `somaxconn`. Node accepts one connection per event loop
 * turn, so with its default of 511, a burst of connections to a busy node would cause ECONNRESET errors.
 */
export const listenBacklog: number = 65_535
