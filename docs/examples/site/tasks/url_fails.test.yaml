script: url_fails.tick

cases:
- name: two failures are no alert, and a success among many failures ends none
  start: 2027-01-04T09:00:00Z
  data: |
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout response_time=1.5 +0m
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout response_time=1.5 +1m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +2m
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout response_time=1.5 +3m
    http_response,host=db1,team=db,server=https://shop.example.org,result=connection_failed response_time=1.5 +4m
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout response_time=1.5 +5m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +6m
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout response_time=1.5 +7m
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout response_time=1.5 +8m
    http_response,host=db1,team=db,server=https://shop.example.org,result=timeout response_time=1.5 +9m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +10m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +11m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +12m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +13m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +14m
    http_response,host=db1,team=db,server=https://shop.example.org,result=success response_time=1.5 +15m
  expect:
    alerts: |
      2027-01-04T09:05:00Z CRITICAL test:db1:https://shop.example.org: test:db1:https://shop.example.org is CRITICAL
      2027-01-04T09:15:00Z OK test:db1:https://shop.example.org: test:db1:https://shop.example.org is OK
