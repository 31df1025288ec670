import { execFileSync, type StdioOptions } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { option, startBench, temporaryDirectory } from '@caskade/bench'
import type { EmbedRequest, EmbedStats } from './embed-process-main.js'
import { compareInTurns, type Measurement } from './measurement.js'
import { installPacked, type PackageSize, packageSize } from './package-size.js'
import { objectStores } from './stores/object-stores.js'

const others = Object.keys(objectStores).filter((name) => name !== 'caskade')
const { options, report, progress, save } = startBench('embed', {
  starts: option.count(20, 'processes for import and open-close'),
  objects: option.count(200_000, 'to put and get'),
  rounds: option.count(1, 'processes for the puts and gets'),
  against: option.oneOf(others, 'only this other store'),
})
const { starts, objects, rounds, against } = options
const stores = Object.entries(objectStores).filter(([name]) => name === 'caskade' || name === (against ?? name))

/** Also with the time of each part. */
interface OpenClose extends Measurement {
  openUs: number
  closeUs: number
}

const fewObjects = 100
const childPath = fileURLToPath(new URL('embed-process-main.js', import.meta.url))
const directory = temporaryDirectory().path
const caskade = pathToFileURL(join(directory, 'node_modules/caskade/bundle/index.js')).href

function run(subject: string, storeName: string, count: number): EmbedStats {
  const path = join(directory, `${subject}-${storeName}`)
  mkdirSync(path, { recursive: true })
  const request: EmbedRequest = { subject, directory: path, objects: count, caskade }
  const stdio: StdioOptions = ['ignore', 'pipe', 'pipe']
  const flags = count > 0 ? ['--expose-gc'] : []
  return JSON.parse(
    execFileSync(process.execPath, [...flags, childPath, JSON.stringify(request)], { encoding: 'utf8', stdio }),
  )
}

function startLines(subject: string, { import: load, open, close }: EmbedStats): (Measurement | OpenClose)[] {
  return [
    { bench: 'import', subject, n: 1, p50Us: Math.round(load.us), cpuUsPerOp: Math.round(load.cpuUs) },
    {
      bench: 'open-close',
      subject,
      n: 1,
      p50Us: Math.round(open.us + close.us),
      openUs: Math.round(open.us),
      closeUs: Math.round(close.us),
      cpuUsPerOp: Math.round(open.cpuUs + close.cpuUs),
    },
  ]
}

function objectLines(subject: string, { put, close, get }: EmbedStats): Measurement[] {
  const putAndClose = { us: put.us + close.us, cpuUs: put.cpuUs + close.cpuUs }
  return Object.entries({ 'put-object': put, 'put-close': putAndClose, 'get-object': get }).map(
    ([bench, { us, cpuUs }]) => ({
      bench,
      subject,
      n: objects,
      opsPerSec: Math.round((objects / us) * 1e6),
      cpuUsPerOp: Number((cpuUs / objects).toFixed(3)),
    }),
  )
}

const sizes: (PackageSize & { bench: string; subject: string })[] = []
const missing: string[] = []
installPacked(directory)
const subjects: string[] = []
for (const [subject, { packages }] of stores) {
  progress(subject)
  const from = subject === 'caskade' ? join(directory, 'program.js') : childPath
  sizes.push({ bench: 'size', subject, ...packageSize(packages, from) })
  try {
    run(subject, 'few', fewObjects)
    subjects.push(subject)
  } catch (error) {
    const message = (error as { stderr?: string }).stderr ?? String(error)
    missing.push(`${subject}: ${/^.*Error.*$/m.exec(message)?.[0] ?? message}`)
  }
}
let made = 0
const byCpuTime = {
  isOurs: (subject: string) => subject === 'caskade',
  score: ({ cpuUsPerOp }: Measurement) => 1 / cpuUsPerOp!,
}
const loads = await compareInTurns(subjects, { rounds, ...byCpuTime }, (subject) =>
  objectLines(subject, run(subject, `many-${made++}`, objects)),
)
const opens = await compareInTurns(subjects, { rounds: starts, ...byCpuTime }, (subject) =>
  startLines(subject, run(subject, 'few', 0)),
)
const lines = [...loads.lines, ...opens.lines]
const settings = Object.fromEntries(stores.map(([subject, store]) => [subject, store.settings]))
report(...lines, ...loads.comparisons, ...opens.comparisons, ...sizes)
for (const line of missing) console.error(`not measured: ${line}`)
for (const [subject, text] of Object.entries(settings)) progress(`${subject}: ${text}`)
save({ ...settings, notMeasured: missing })
process.exitCode = lines.some(({ subject }) => subject === 'caskade') ? 0 : 1
