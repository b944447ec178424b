/* A receipt is a later report of a service about a delivery, such as that nobody answered a call. */
import type { Delivery } from '../api/types'

export const isReceipt = (delivery: Delivery): boolean => !!delivery.ended && delivery.attempts === 0
