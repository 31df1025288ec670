/* `@caskade/loadgen/internal`: exports for Caskade's other packages, with no compatibility guarantee. */
export { holdPort, listenOnce, replyToPing } from './ports.js'
export { durationOf } from './quantity.js'
