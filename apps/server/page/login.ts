import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { PageLogin } from '../src/admin/live/update.js'

/** `undefined`: the node has not told it yet. */
export const Login = createContext<PageLogin | undefined>(undefined)

export const usePermission = (permission: 'mayWrite' | 'maySwitchHistory'): boolean =>
  useContext(Login)?.[permission] === true
