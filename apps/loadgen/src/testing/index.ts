/* `@caskade/loadgen/testing`: a Redis client for the tests of this repository. Not published. */
export { encodeCommand, RespClient, stringsIn } from '../resp-client.js'
