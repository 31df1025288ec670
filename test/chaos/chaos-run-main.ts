// The process that chaos-main.ts starts, if possible in namespaces of its own.
import { chaosRun } from './chaos-run.js'

const report = await chaosRun(...(JSON.parse(process.argv[2]!) as Parameters<typeof chaosRun>))
// After an error, a fault may still wait for its end.
process.stdout.write(`${JSON.stringify(report)}\n`, () => process.exit(report.violations === 0 ? 0 : 1))
