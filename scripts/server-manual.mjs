// Run by `prepack` of the server. Copies the pages of the manual, without pictures, to where `caskade manual` reads them.
import { cpSync, globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './pnpm.mjs'

const [from, to] = [join(root, 'docs'), join(root, 'apps/server/dist/manual')]
rmSync(to, { recursive: true, force: true })
for (const page of globSync('**/*.md', { cwd: from })) cpSync(join(from, page), join(to, page))
