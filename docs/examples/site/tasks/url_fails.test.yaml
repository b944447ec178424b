script: url_fails.tick

cases:
- name: two failures are no alert, three of any kind are
  start: 2027-01-04T09:00:00Z
  data: |
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout result_code=4i +0s
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout result_code=4i +10s
    http_response,host=db1,team=db,server=https://shop.example.org,result=success result_code=0i +20s
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout result_code=4i +30s
    http_response,host=db1,team=db,server=https://shop.example.org,result=connection_failed result_code=3i +40s
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout result_code=4i +50s
    http_response,host=db1,team=db,server=https://shop.example.org,result=success result_code=0i +60s
  expect:
    alerts: |
      2027-01-04T09:00:50Z CRITICAL test:db1:https://shop.example.org: db1: https://shop.example.org: timeout
      2027-01-04T09:01:00Z OK test:db1:https://shop.example.org: db1: https://shop.example.org: success
