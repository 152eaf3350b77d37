export interface BaseUrl {
  /** The origin and the path, without a final slash. Has no credentials, so it is safe to print. */
  readonly url: string
  readonly origin: string
  /** The `authorization` header for the URL's `user:password@`, if it has one. */
  readonly headers: { readonly authorization?: string }
}

/** Parses the address of a service. Returns undefined unless it is an http or https URL. */
export function parseBaseUrl(text: string): BaseUrl | undefined {
  const parsed = URL.parse(text)
  if (parsed === null || !/^https?:$/.test(parsed.protocol)) return undefined
  const { origin, pathname, username, password } = parsed
  const credentials = Buffer.from(decodeURIComponent(`${username}:${password}`))
  return {
    url: origin + pathname.replace(/\/$/, ''),
    origin,
    headers: username === '' ? {} : { authorization: `Basic ${credentials.toString('base64')}` },
  }
}
