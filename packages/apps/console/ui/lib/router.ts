/** The view is the URL's fragment, such as `#/topics/orders?tab=configs`. */
import { useEffect, useState } from 'preact/hooks'

export interface Route {
  readonly segments: readonly string[]
  readonly params: URLSearchParams
}

function currentRoute(): Route {
  const [, path = '', query] = /^#?([^?]*)(.*)$/.exec(location.hash) ?? []
  return {
    segments: path.split('/').filter(Boolean).map(decode),
    params: new URLSearchParams(query),
  }
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment
  }
}

export function useRoute(): Route {
  const [, setHash] = useState(location.hash)
  useEffect(() => {
    const update = () => setHash(location.hash)
    update()
    addEventListener('hashchange', update)
    return () => removeEventListener('hashchange', update)
  }, [])
  return currentRoute()
}

/** Changes parameters without adding a history entry. An empty value removes one. */
export function setParams(changes: Readonly<Record<string, string>>): void {
  const { params } = currentRoute()
  for (const [name, value] of Object.entries(changes)) {
    if (value === '') params.delete(name)
    else params.set(name, value)
  }
  const path = location.hash.split('?')[0] || '#/'
  location.replace(params.size === 0 ? path : `${path}?${params}`)
}

export function useParam(name: string, fallback = ''): string {
  return useRoute().params.get(name) ?? fallback
}
