/* A receipt is a later report of a service about a delivery, such as that nobody answered a call. */
import type { Delivery } from '../api/types'

export const isReceipt = (d: Delivery): boolean => !!d.ended && d.attempts === 0
