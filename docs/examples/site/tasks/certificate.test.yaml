script: certificate.tick

cases:
- name: one reminder a day, until it is renewed
  start: 2027-01-04T09:00:00Z
  data: |
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org expiry=1252800i +0h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org expiry=1166400i +24h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org expiry=1123200i +36h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org expiry=1080000i +48h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org expiry=7776000i +50h
  expect:
    alerts: |
      2027-01-05T09:00:00Z WARNING test:db1:tcp://db1:443:db1.example.org: The certificate of db1.example.org expires in 13 days
      2027-01-06T09:00:00Z WARNING test:db1:tcp://db1:443:db1.example.org: The certificate of db1.example.org expires in 12 days
      2027-01-06T11:00:00Z OK test:db1:tcp://db1:443:db1.example.org: The certificate of db1.example.org expires in 90 days
