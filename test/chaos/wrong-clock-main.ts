// For `node --import`: the wall clock of the process is ahead by the milliseconds in a file, which may change.
import { readFileSync, watchFile } from 'node:fs'

const path = process.env.CLOCK_ERROR_FILE!
const read = () => Number(readFileSync(path, 'utf8'))
const { now } = Date
let errorMs = read()

Date.now = () => now() + errorMs
watchFile(path, { persistent: false, interval: 200 }, ({ size }) => {
  if (size > 0) errorMs = read()
})
