import { useEffect, useState } from 'preact/hooks'
import { type ApiError, request } from './api.ts'

export interface Query<T> {
  /** The last successful response, which is kept while later requests fail. */
  readonly data: T | undefined
  readonly error: ApiError | undefined
}

const refreshEvent = 'refresh'

/** Sends a change, and then reloads every query on the page. */
export async function mutate<T>(method: string, url: string, body?: unknown): Promise<T> {
  const result = await request<T>(method, url, { body })
  refresh()
  return result
}

export function refresh(): void {
  dispatchEvent(new Event(refreshEvent))
}

/** Loads `url`, and again `intervalMs` after each response. With a `body`, it uses POST. */
export function useQuery<T>(url: string | undefined, intervalMs = 3000, body?: object): Query<T> {
  const [state, setState] = useState<Query<T> & { url?: string }>({
    data: undefined,
    error: undefined,
  })
  useEffect(() => {
    if (url === undefined) return undefined
    let current = new AbortController()
    let timer: number | undefined
    const stop = () => {
      current.abort()
      clearTimeout(timer)
    }
    const load = async () => {
      stop()
      current = new AbortController()
      const { signal } = current
      const result = await request<T>(body ? 'POST' : 'GET', url, { body, signal }).then(
        (data) => ({ data, error: undefined }),
        (error: ApiError) => ({ error }),
      )
      if (signal.aborted) return
      setState((last) => ({ url, data: last.url === url ? last.data : undefined, ...result }))
      if (intervalMs !== Infinity) timer = setTimeout(reload, intervalMs)
    }
    const reload = () => void load()
    reload()
    addEventListener(refreshEvent, reload)
    return () => {
      stop()
      removeEventListener(refreshEvent, reload)
    }
  }, [url, intervalMs, body])
  return state.url === url ? state : { data: undefined, error: undefined }
}
