/* A receipt is a later report of a service about a delivery, such as that nobody answered a call. */
import type { Delivery } from '../api/types'

/* The server lists a receipt among the deliveries, as an entry that has ended without any attempt to send. */
export const isReceipt = (delivery: Delivery): boolean => !!delivery.ended && delivery.attempts === 0
