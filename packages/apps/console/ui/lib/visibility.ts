import { useEffect, useRef, useState } from 'preact/hooks'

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

/**
 * For a stream that cannot resume: only the tab that was hidden last keeps it open, so that the
 * user can still produce in another tab. The other hidden tabs call `close`.
 */
export function useHiddenStream(isOpen: boolean, close: () => void): void {
  const isHolding = useIsHidden() && isOpen
  const latestClose = useRef(close)
  latestClose.current = close
  useEffect(() => {
    if (!isHolding) return undefined
    const channel = new BroadcastChannel('hidden-stream')
    channel.onmessage = () => latestClose.current()
    channel.postMessage('claim')
    return () => channel.close()
  }, [isHolding])
}
