script: certificate.tick

cases:
# The first pause of 12 hours counts as an outage, after which the warning is sent anew.
- name: it warns daily, becomes critical, and ends with the renewal
  start: 2027-01-04T09:00:00Z
  data: |
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=388800i +0h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=345600i +12h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=302400i +24h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=259200i +36h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=216000i +48h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=2 expiry=7776000i +60h
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=2 expiry=7732800i +72h
  expect:
    alerts: |
      2027-01-04T09:05:00Z WARNING test:db1:tcp://db1:443:db1.example.org: test:db1:tcp://db1:443:db1.example.org is WARNING
      2027-01-04T21:05:00Z WARNING test:db1:tcp://db1:443:db1.example.org: test:db1:tcp://db1:443:db1.example.org is WARNING
      2027-01-05T21:05:00Z WARNING test:db1:tcp://db1:443:db1.example.org: test:db1:tcp://db1:443:db1.example.org is WARNING
      2027-01-06T09:05:00Z CRITICAL test:db1:tcp://db1:443:db1.example.org: test:db1:tcp://db1:443:db1.example.org is CRITICAL
      2027-01-06T21:05:00Z OK test:db1:tcp://db1:443:db1.example.org: test:db1:tcp://db1:443:db1.example.org is OK

- name: of two certificates with one name the earlier counts
  start: 2027-01-04T09:00:00Z
  data: |
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=450000i +0m
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=2 expiry=6900000i +0m
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=450000i +5m
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=2 expiry=6900000i +5m
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=450000i +10m
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=2 expiry=6900000i +10m
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=1 expiry=450000i +15m
    x509_cert,host=db1,team=db,source=tcp://db1:443,common_name=db1.example.org,serial_number=2 expiry=6900000i +15m
  expect:
    alerts: |
      2027-01-04T09:05:00Z WARNING test:db1:tcp://db1:443:db1.example.org: test:db1:tcp://db1:443:db1.example.org is WARNING
