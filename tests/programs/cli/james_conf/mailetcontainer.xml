<?xml version="1.0" encoding="UTF-8"?>
<!-- Uses each mailet and matcher that the converter translates. -->
<mailetcontainer enableJmx="false">
  <context><postmaster>boss@example.org</postmaster></context>
  <spooler><threads>2</threads><errorRepository>memory://var/mail/error/</errorRepository></spooler>
  <processors>
    <processor state="root">
      <matcher name="bulk" match="org.apache.james.mailetcontainer.impl.matchers.And">
        <matcher notmatch="SentByMailet"/>
        <matcher match="TooManyRecipients=3"/>
      </matcher>
      <mailet match="All" class="PostmasterAlias"/>
      <mailet match="RelayLimit=30" class="Null"/>
      <mailet match="bulk" class="ToRepository"><repositoryPath>memory://var/mail/bulk/</repositoryPath></mailet>
      <mailet match="HostIs=forbidden.example" class="Null"/>
      <mailet match="RecipientIs=copy@example.net, resent@example.net, erin@example.org" class="ToProcessor"><processor>transport</processor></mailet>
      <mailet match="All" class="ToProcessor"><processor>checks</processor></mailet>
    </processor>

    <processor state="checks">
      <matcher name="urgent" match="org.apache.james.mailetcontainer.impl.matchers.And">
        <matcher match="SubjectStartsWith=Urgent?"/>
        <matcher match="org.apache.james.mailetcontainer.impl.matchers.Not"><matcher match="HasHeader=Precedence=bulk"/></matcher>
      </matcher>
      <matcher name="one-of-two" match="org.apache.james.mailetcontainer.impl.matchers.Xor">
        <matcher match="HasHeader=X-One"/>
        <matcher match="HasHeader=X-Two"/>
      </matcher>
      <mailet match="SubjectIs=Drop me" class="Null"/>
      <mailet match="SenderIs=pest@example.net" class="Null"/>
      <mailet match="RecipientIs=closed@example.org" class="Null"/>
      <mailet match="SenderIsRegex=news-\d+@(?:example|other)\.net" class="SetMailAttribute"><kind>news</kind></mailet>
      <mailet match="HasHeader=X-Personal" class="RemoveMailAttribute"><name>kind</name></mailet>
      <mailet match="SizeGreaterThan=20k" class="ToProcessor"><processor>large</processor></mailet>
      <mailet match="RemoteAddrInNetwork=127.0.1.*" class="ToRepository"><repositoryPath>memory://var/mail/listed/</repositoryPath></mailet>
      <mailet match="SubjectIs=Secret" class="ToSenderDomainRepository"><urlPrefix>memory://var/mail/dlp/</urlPrefix></mailet>
      <mailet match="SubjectIs=Refuse" class="DSNBounce"><passThrough>false</passThrough></mailet>
      <mailet match="SubjectIs=Receipt" class="NotifySender"><notice>We have your mail.</notice></mailet>
      <mailet match="SubjectIs=Alarm" class="NotifyPostmaster"><attachment>heads</attachment></mailet>
      <mailet match="SenderDomainIs=audited.example" class="ToRepository">
        <repositoryPath>memory://var/mail/audit/</repositoryPath><passThrough>true</passThrough>
      </mailet>
      <mailet match="one-of-two" class="SetMimeHeader"><name>X-Xor</name><value>yes</value></mailet>
      <mailet match="urgent" class="SetMailAttribute"><urgent>true</urgent></mailet>
      <mailet match="SenderIsNull" class="SetMimeHeader"><name>X-Null</name><value>yes</value></mailet>
      <mailet match="IsSingleRecipient" class="LogMessage"><body>false</body><headers>false</headers></mailet>
      <mailet match="SenderHostIsLocal" class="SetMimeHeader"><name>X-Ours</name><value>yes</value></mailet>
      <mailet match="SMTPAuthUserIs=alice@example.org" class="SetMimeHeader"><name>X-Alice</name><value>say "yes"</value></mailet>
      <mailet match="All" class="ToProcessor"><processor>transport</processor></mailet>
    </processor>

    <processor state="large">
      <mailet match="All" class="Bounce"><attachment>heads</attachment><notice>Too large.</notice></mailet>
      <mailet match="All" class="ToRepository"><repositoryPath>memory://var/mail/large/</repositoryPath></mailet>
    </processor>

    <processor state="transport">
      <matcher name="relay-allowed" match="org.apache.james.mailetcontainer.impl.matchers.Or">
        <matcher match="SMTPAuthSuccessful"/>
        <matcher match="SMTPIsAuthNetwork"/>
        <matcher match="SentByMailet"/>
        <matcher match="org.apache.james.jmap.mailet.SentByJmap"/>
      </matcher>
      <matcher name="own-mail" match="org.apache.james.mailetcontainer.impl.matchers.And">
        <matcher match="SenderIsLocal"/>
        <matcher match="SMTPAuthSuccessful"/>
        <matcher match="HasHeader=X-Keep"/>
      </matcher>
      <mailet match="All" class="MetricsMailet"><metricName>transport</metricName></mailet>
      <mailet match="All" class="RemoveMimeHeader"><name>bcc</name></mailet>
      <mailet match="All" class="RemoveMimeHeader"><name>X-Internal,X-Private</name></mailet>
      <mailet match="own-mail" class="ToSenderFolder"><folder>Sent</folder></mailet>
      <mailet match="All" class="RecipientRewriteTable"/>
      <mailet match="RecipientIsLocal" class="ToProcessor"><processor>local</processor></mailet>
      <mailet match="HostIsLocal" class="Null"/>
      <mailet match="relay-allowed" class="ToProcessor"><processor>relay</processor></mailet>
      <mailet match="All" class="Null"/>
    </processor>

    <processor state="local">
      <matcher name="long" match="org.apache.james.mailetcontainer.impl.matchers.And"><matcher match="RecipientIs=bob@example.org"/><matcher match="TooManyLines=3"/></matcher>
      <mailet match="long" class="SetMimeHeader"><name>X-Long</name><value>yes</value></mailet>
      <matcher name="failure" match="org.apache.james.mailetcontainer.impl.matchers.And"><matcher match="RecipientIs=bob@example.org"/><matcher match="DSNFailureRequested"/></matcher>
      <mailet match="failure" class="SetMimeHeader"><name>X-Failure</name><value>yes</value></mailet>
      <matcher name="success" match="org.apache.james.mailetcontainer.impl.matchers.And"><matcher match="RecipientIs=bob@example.org"/><matcher match="DSNSuccessRequested"/></matcher>
      <mailet match="success" class="SetMimeHeader"><name>X-Success</name><value>yes</value></mailet>
      <mailet match="RecipientIs=frank@example.org" class="Resend"><recipients>resent@example.net</recipients><reversePath>boss@example.org</reversePath></mailet>
      <matcher name="delay" match="org.apache.james.mailetcontainer.impl.matchers.And"><matcher match="RecipientIs=bob@example.org"/><matcher match="DSNDelayRequested=shouldMatchByDefault"/></matcher>
      <mailet match="delay" class="SetMimeHeader"><name>X-Delay</name><value>yes</value></mailet>
      <mailet match="RecipientIs=grace@example.org" class="Redirect">
        <recipients>resent@example.net</recipients><to>unaltered</to><reversePath>boss@example.org</reversePath><passThrough>true</passThrough>
      </mailet>
      <mailet match="RecipientIs=carol@example.org" class="Forward"><forwardTo>erin@example.org</forwardTo></mailet>
      <mailet match="RecipientIs=dave@example.org" class="Forward"><forwardTo>copy@example.net</forwardTo><passThrough>true</passThrough></mailet>
      <mailet match="HasMailAttributeWithValue=kind, news" class="WithStorageDirective">
        <targetFolderName>Lists.News</targetFolderName><seen>true</seen><keywords>news</keywords>
      </mailet>
      <mailet match="HasMailAttribute=urgent" class="AddSubjectPrefix"><subjectPrefix>[Wichtig für Sie]</subjectPrefix></mailet>
      <mailet match="UserIs=bob" class="SetMimeHeader"><name>X-Bob</name><value>yes</value></mailet>
      <mailet match="SenderHostIs=partner.example" class="WithStorageDirective"><important>true</important></mailet>
      <mailet match="All" class="VacationMailet"/>
      <mailet match="All" class="Sieve"/>
      <mailet match="All" class="AddDeliveredToHeader"/>
      <mailet match="All" class="LocalDelivery"/>
    </processor>

    <processor state="relay">
      <mailet match="SMTPAuthSuccessful" class="AddFooter"><text>Example Ltd.</text></mailet>
      <mailet match="RemoteAddrNotInNetwork=127.0.0.1/255.255.255.255" class="WithPriority"><priority>3</priority></mailet>
      <mailet match="RecipientIsRegex=(?i)signed@.*" class="org.apache.james.jdkim.mailets.DKIMSign">
        <signatureTemplate>v=1; s=james; d=example.org; h=from:subject; a=rsa-sha256; bh=; b=;</signatureTemplate>
        <privateKey>${env:DKIM_KEY}</privateKey>
      </mailet>
      <mailet match="RecipientDomainIs=partner.example" class="RemoteDelivery">
        <outgoing>partner</outgoing><gateway>${env:PARTNER}</gateway><bounceProcessor>bounces</bounceProcessor>
      </mailet>
      <mailet match="All" class="RemoteDelivery"><gateway>${env:GATEWAY}</gateway><bounceProcessor>bounces</bounceProcessor></mailet>
    </processor>

    <processor state="bounces">
      <mailet match="All" class="DSNBounce"><passThrough>false</passThrough></mailet>
    </processor>
    <processor state="error">
      <mailet match="All" class="ToRepository"><repositoryPath>memory://var/mail/error/</repositoryPath></mailet>
    </processor>
  </processors>
</mailetcontainer>
