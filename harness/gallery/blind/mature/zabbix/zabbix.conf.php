<?php
$DB['TYPE'] = 'POSTGRESQL';
$DB['SERVER'] = 'postgres-server';
$DB['DATABASE'] = 'zabbix';
$DB['USER'] = 'zabbix';
$DB['PASSWORD'] = 'only-for-this-test';
$DB['DOUBLE_IEEE754'] = true;

$ZBX_SERVER = 'zabbix-server';
