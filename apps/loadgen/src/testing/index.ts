/* `@caskade/loadgen/testing`: clients for the tests and benchmarks of this repository. Not published. */
export { HttpResponseReader } from '../http-response.js'
export { encodeCommand, RespClient, stringsIn } from '../resp-client.js'
export { freePort, freePorts } from './free-ports.js'
