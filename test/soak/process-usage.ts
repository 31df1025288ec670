import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** Bytes that the files below a directory take on disk. Some may be removed during the call. */
export function diskBytes(directory: string): number {
  let sum = 0
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' }))
    sum += (statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0) * 512
  return sum
}

/** Open descriptors of a process (Linux; elsewhere 0). */
export function descriptors(pid: number): number {
  return process.platform === 'linux' ? readdirSync(`/proc/${pid}/fd`).length : 0
}

/** Resident memory, divided into that of mapped files and the rest. Outside Linux, all `rssBytes` count as anonymous. */
export function residentMemory(pid: number, rssBytes: number): { anonymousBytes: number; mappedBytes: number } {
  if (process.platform !== 'linux') return { anonymousBytes: rssBytes, mappedBytes: 0 }
  const status = readFileSync(`/proc/${pid}/status`, 'latin1')
  const bytes = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(status)?.[1]) * 1024
  return { anonymousBytes: bytes('RssAnon'), mappedBytes: bytes('RssFile') + bytes('RssShmem') }
}
