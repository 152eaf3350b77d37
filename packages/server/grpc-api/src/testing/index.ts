export { encodeStatus, type StatusDetail } from '../calls/status-details.ts'
