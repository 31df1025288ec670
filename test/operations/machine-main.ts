// The node of a `Machine`. Unlike `caskade server`, it can have few partitions and a wrong clock.
import { startNode } from '@caskade/server'

const [config, clockOffsetMs] = JSON.parse(process.argv[2]!)
const { now } = Date
Date.now = () => now() + clockOffsetMs
const node = await startNode(config)
process.once('SIGTERM', () => node.close().then(() => process.exit()))
process.stdin.on('end', () => process.exit()).resume()
console.log('The node is ready.')
