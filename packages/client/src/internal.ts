// A plain connection to any Redis port, for Caskade's own tools. This entry point is unstable: any release may change
// it.

export { clientOptionNames, defaultTimeoutMs, refuseUnknown } from './options.js'
export * from './resp-client.js'
export * from './resp-reader.js'
export * from './target-socket.js'
