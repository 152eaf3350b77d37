export { ClientQuotas, type QuotaClient } from './client-quotas.ts'
