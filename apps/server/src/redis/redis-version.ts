/**
 * The Redis version whose replies and errors the server matches. Clients use it to decide which commands are available.
 */
export const redisVersion = '7.2.11'
