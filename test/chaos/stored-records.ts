import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { TargetNode } from '@caskade/server/verify'

const loadgen = join(
  dirname(createRequire(import.meta.url).resolve('@caskade/loadgen/package.json')),
  'dist/bin/loadgen.js',
)

/** Lets the load generator write records, so that there is data to move, or check that all of them are still there. */
export async function storedRecords(
  action: 'write' | 'check',
  count: number,
  { resp }: TargetNode,
  directory: string,
): Promise<void> {
  if (count === 0) return
  const own = action === 'write' ? '--verify --workload c --operations 1 --warmup 0' : '--verify-only'
  const args = `${own} --target ${resp.host}:${resp.port} --records ${count} --value-bytes 100 -c 4 -P 64 --quiet`
  await promisify(execFile)(process.execPath, [
    loadgen,
    ...args.split(' '),
    '--state',
    join(directory, 'records.state'),
  ]).catch(({ stdout, stderr }) => {
    throw new Error(`the load generator has failed to ${action} its records:\n${stdout}${stderr}`)
  })
}
