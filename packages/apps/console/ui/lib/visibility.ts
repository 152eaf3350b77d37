import { useEffect, useState } from 'preact/hooks'

/**
 * A browser opens at most six HTTP/1.1 connections to a host, for all its tabs together. Hidden
 * tabs must therefore close their streams, or six of them would block every request.
 */
export function useIsHidden(): boolean {
  const [isHidden, setHidden] = useState(document.hidden)
  useEffect(() => {
    const update = () => setHidden(document.hidden)
    update()
    document.addEventListener('visibilitychange', update)
    return () => document.removeEventListener('visibilitychange', update)
  }, [])
  return isHidden
}
