template-id: cpu_sums
vars:
  cell: {type: string, value: '0'}
