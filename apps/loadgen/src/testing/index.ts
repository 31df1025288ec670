/* `@caskade/loadgen/testing`: clients for the tests and benchmarks of this repository. Not published. */

export { encodeCommand, RespClient, stringsIn } from '@caskade/client/internal'
export { HttpResponseReader } from '../http-response.js'
export { Zipfian } from '../zipfian.js'
export { freePort, freePorts } from './free-ports.js'
