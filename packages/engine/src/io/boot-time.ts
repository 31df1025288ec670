import { readFileSync } from 'node:fs'
import { uptime } from 'node:os'
import type { BootTime } from './storage.js'

let bootId: number | undefined

/** See `Storage.bootTime`. Only Linux identifies a boot, and a sandbox may hide that. */
export function bootTime(): BootTime | undefined {
  try {
    bootId ??= Number.parseInt(readFileSync('/proc/sys/kernel/random/boot_id', 'latin1'), 16)
    return bootId > 0 ? { id: bootId, uptimeMs: 1000 * uptime() } : undefined
  } catch {
    bootId = 0
    return undefined
  }
}
