import { useEffect, useState } from 'preact/hooks'

/** Returns the link to a view and, optionally, a percent-encoded key: `#/keys/user%3A1`. */
export const linkTo = (view: string, key?: string): string => `#/${view}${key === undefined ? '' : `/${key}`}`

export function useRoute(): { view?: string; key?: string } {
  const [hash, setHash] = useState(location.hash)
  useEffect(() => {
    const read = () => setHash(location.hash)
    read()
    addEventListener('hashchange', read)
    return () => removeEventListener('hashchange', read)
  }, [])
  const [, view, key] = /^#\/(\w+)(?:\/(.+))?/.exec(hash) ?? []
  return { view, key }
}
