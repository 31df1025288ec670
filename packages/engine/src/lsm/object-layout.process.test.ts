import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'

test('cursors have fast fields, also if each of the first ones was collected before the next', () => {
  const script = `
    import { RunCursor } from '${new URL('./memtable/run-cursor.js', import.meta.url)}'
    const isFast = () => %HasFastProperties(new RunCursor({}))
    for (let i = 0; i < 12; i++) isFast(), gc()
    process.stdout.write(String(isFast()))`
  const flags = ['--allow-natives-syntax', '--expose-gc', '--retain-maps-for-n-gc=0', '--input-type=module']
  expect(execFileSync(process.execPath, [...flags, '-e', script], { encoding: 'utf8' })).toBe('true')
})
