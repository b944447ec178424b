zone: Europe/Berlin
rotations:
  - {people: [ann, ben], change: 'mon 09:00', from: 2020-01-06}
