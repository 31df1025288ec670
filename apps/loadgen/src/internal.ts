/* `@caskade/loadgen/internal`: for the other packages of Caskade. It promises nothing. */
export { holdPort, listenOnce, replyToPing } from './ports.js'
