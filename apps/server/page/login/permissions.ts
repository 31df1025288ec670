import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { PageLogin } from '../../src/admin/live/update.js'

/** The logged-in user and their permissions. The views are shown only once the node has sent them. */
export const Login = createContext<PageLogin | undefined>(undefined)

export const useLogin = (): PageLogin => useContext(Login)!
