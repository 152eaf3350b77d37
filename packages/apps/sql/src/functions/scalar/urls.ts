import { toText } from '@naru/serdes/internal'
import { EvaluationError } from '../../errors.ts'
import { INTEGER, STRING } from '../../types/sql-type.ts'
import { fixed, scalar } from '../builders.ts'
import { checkStringLength } from '../limits.ts'

/** RFC 3986, appendix B. `URL` would normalize the parts, and reject relative references. */
const uriPattern =
  /^(?:(?<scheme>[^:/?#]+):)?(?:\/\/(?<authority>[^/?#]*))?(?<path>[^?#]*)(?:\?(?<query>[^#]*))?(?:#(?<fragment>.*))?$/

function partOf(url: string, name: string): string | null {
  const groups = /[\s"<>\\^`{|}]/.test(url) ? undefined : uriPattern.exec(url)?.groups
  if (groups === undefined) throw new EvaluationError(`'${url.slice(0, 100)}' is not a valid URL`)
  return groups[name] ?? null
}

function addressOf(url: string): { host: string | null; port: number | null } {
  const address = partOf(url, 'authority')?.split('@').at(-1) ?? ''
  const [, host = null, port] = /^(\[.*\]|[^:]+)(?::(\d{0,9}))?$/.exec(address) ?? []
  return { host, port: port ? Number(port) : null }
}

function parameterOf(url: string, name: string): string | null {
  for (const parameter of partOf(url, 'query')?.split('&') ?? []) {
    const [key = '', ...value] = parameter.split('=')
    if (decodeURIComponent(key) !== name) continue
    return value.length === 0 ? null : decodeURIComponent(value.join('='))
  }
  return null
}

function extracting(name: string, part: string) {
  const apply = (url: string) => {
    const text = partOf(url, part)
    return text && decodeURIComponent(text)
  }
  return scalar(`URL_EXTRACT_${name}`, `The ${part} of a URL.`, fixed([STRING], STRING, apply))
}

function encodeParameter(text: string): string {
  const encoded = new URLSearchParams([['', toText(text)]]).toString().slice(1)
  checkStringLength(encoded.length)
  return encoded
}

export const urlFunctions = [
  extracting('PROTOCOL', 'scheme'),
  scalar(
    'URL_EXTRACT_HOST',
    'The host of a URL.',
    fixed([STRING], STRING, (url: string) => addressOf(url).host),
  ),
  scalar(
    'URL_EXTRACT_PORT',
    'The explicit port of a URL.',
    fixed([STRING], INTEGER, (url: string) => addressOf(url).port),
  ),
  extracting('PATH', 'path'),
  extracting('QUERY', 'query'),
  extracting('FRAGMENT', 'fragment'),
  scalar(
    'URL_EXTRACT_PARAMETER',
    'The first value of a query parameter.',
    fixed([STRING, STRING], STRING, parameterOf),
  ),
  scalar(
    'URL_ENCODE_PARAM',
    'Encodes text as in an HTML form.',
    fixed([STRING], STRING, encodeParameter),
  ),
  scalar(
    'URL_DECODE_PARAM',
    'The inverse of URL_ENCODE_PARAM.',
    fixed([STRING], STRING, (text: string) => decodeURIComponent(text.replaceAll('+', ' '))),
  ),
]
