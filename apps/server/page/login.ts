import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { PageLogin } from '../src/admin/live/update.js'

/** The logged-in user and their permissions, or `undefined` until the node has responded. */
export const Login = createContext<PageLogin | undefined>(undefined)

export const usePermission = (permission: 'mayWrite' | 'maySwitchHistory'): boolean =>
  useContext(Login)?.[permission] === true
