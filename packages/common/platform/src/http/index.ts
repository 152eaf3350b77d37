export { type BaseUrl, parseBaseUrl } from './base-url.ts'
export { createFetch, type Fetch } from './create-fetch.ts'
export {
  type HttpRequest,
  HttpRequestError,
  readResponse,
  sendRequest,
  type TextResponse,
} from './send-request.ts'
