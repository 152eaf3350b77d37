export { type BaseUrl, parseBaseUrl } from './base-url.ts'
export { createFetch, defaultFetch, type Fetch } from './create-fetch.ts'
export { type HostGuard, hostGuard } from './host-guard.ts'
export {
  type HttpRequest,
  HttpRequestError,
  readResponse,
  sendRequest,
  type TextResponse,
} from './send-request.ts'
